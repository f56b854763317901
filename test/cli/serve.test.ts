import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";

import { freePorts } from "quorate";

import { BIN, finished } from "../quorate/command.ts";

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
