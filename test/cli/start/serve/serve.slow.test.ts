import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";

import { freePorts } from "quorate";

import { BIN, finished } from "../../../quorate/command.ts";

test("a node under a supervisor that keeps an IPC channel outlives SIGHUP, ends by SIGINT, and prints why it cannot start", async () => {
  const folder = mkdtempSync(join(tmpdir(), "quorate-serve-"));
  const [port] = await freePorts(1);
  const serve = (data: string): ReturnType<typeof spawn> =>
    spawn(
      process.execPath,
      [BIN, "serve", "--cluster", "c", "--id", "1", "--data", join(folder, data), "--peers", `1=127.0.0.1:${port}`],
      { stdio: ["ignore", "pipe", "pipe", "ipc"] },
    );
  try {
    const node = serve("one");
    const ended = finished(node);
    await once(node.stdout!, "data");
    node.kill("SIGHUP");
    const second = await finished(serve("two"));
    assert.equal(second.code, 1);
    assert.match(second.stderr, new RegExp(`could not listen at 127.0.0.1:${port}.*PORT_IN_USE`));
    node.kill("SIGINT");
    assert.equal((await ended).code, 0);
  } finally {
    rmSync(folder, { recursive: true });
  }
});

const hasLimits = spawnSync("prlimit", ["--version"]).status === 0;

for (const { what, files, flags, warnings } of [
  { what: "nothing if it has all that it needs", files: 8192, flags: [], warnings: [] },
  { what: "a low limit on open files", files: 1024, flags: [], warnings: [/limit on open files is 1024/u] },
  {
    what: "a thread pool that a preloaded module has started",
    files: 8192,
    flags: ["--import", new URL("../../drill-machines.mjs", import.meta.url).href],
    warnings: [/has 4 threads instead of 16/u],
  },
]) {
  test(`at its start, a node warns of ${what}`, { skip: !hasLimits && "there is no program prlimit" }, async (t) => {
    const folder = mkdtempSync(join(tmpdir(), "quorate-serve-"));
    t.after(() => rmSync(folder, { recursive: true }));
    const [port] = await freePorts(1);
    const serve = ["serve", "--cluster", "c", "--id", "1", "--data", folder, "--peers", `1=127.0.0.1:${port}`];
    const { UV_THREADPOOL_SIZE: _, ...env } = process.env;
    const node = spawn("prlimit", [`--nofile=${files}`, process.execPath, ...flags, BIN, ...serve], { env });
    const ended = finished(node);
    await once(node.stdout, "data");
    node.kill("SIGINT");
    const lines = (await ended).stderr.split("\n").filter((line) => line.includes("few-resources"));
    assert.equal(lines.length, warnings.length, lines.join("\n"));
    for (const [index, warning] of warnings.entries()) assert.match(lines[index]!, warning);
  });
}
