import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { test } from "node:test";

import { startTestCluster } from "quorate";

import { BIN, finished } from "../../../quorate/command.ts";

test("an import waits for a pipe that is slower than the time limit", async () => {
  const cluster = await startTestCluster({ nodes: 1 });
  try {
    const line = `(sleep 8; echo '{"key":"a","value":"1"}') | "$0" "$1" kv import - --timeout 4s --endpoints "$2"`;
    const ended = await finished(spawn("sh", ["-c", line, process.execPath, BIN, cluster.endpoints[0]!]));
    assert.deepEqual(ended, { code: 0, stdout: "imported 1 keys\n", stderr: "" });
  } finally {
    await cluster.stop();
  }
});
