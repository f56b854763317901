import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readdirSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { freePorts } from "quorate";
import { BIN, finished, quorate } from "../../quorate/command.ts";

test("other users of the machine can read neither the data of a node nor what commands save", async () => {
  const folder = mkdtempSync(join(tmpdir(), "quorate-private-"));
  const endpoint = `127.0.0.1:${(await freePorts(1))[0]}`;
  const args = ["--cluster", "c", "--id", "1", "--data", join(folder, "data"), "--peers", `1=${endpoint}`];
  const node = spawn(process.execPath, [BIN, "serve", ...args]);
  const ended = finished(node);
  await once(node.stdout, "data");
  for (const command of ["snapshot save", "kv export"]) {
    const file = join(folder, command.replace(" ", "-"));
    const { code, stderr } = await quorate([...command.split(" "), file, "--endpoints", endpoint]);
    assert.equal(code, 0, stderr);
  }
  node.kill("SIGTERM");
  await ended;
  const files = readdirSync(folder, { recursive: true, encoding: "utf8" });
  assert.ok(files.includes("data") && files.includes("snapshot-save") && files.includes("kv-export"));
  assert.deepEqual(
    files.filter((file) => (statSync(join(folder, file)).mode & 0o077) !== 0),
    [],
  );
  rmSync(folder, { recursive: true });
});
