import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { test } from "node:test";
import { startTestCluster } from "quorate";
import { BIN, finished } from "../../../quorate/command.ts";
import { limitText } from "../../../real-time.ts";

test("--hold-max stops a command that hangs, and its run does not count", async (t) => {
  await using cluster = await startTestCluster({ nodes: 1 });
  const env = { ...process.env, QUORATE_ENDPOINTS: cluster.endpoints.join() };
  const run = (holdMax: string, script: string) => {
    const flags = ["--once-per", "24h", "--ttl", limitText(4), "--hold-max", holdMax];
    const child = spawn(process.execPath, [BIN, "lock", "run", "daily", ...flags, "--", "sh", "-c", script], {
      env,
      detached: true,
    });
    t.after(() => child.kill());
    return finished(child);
  };
  for (const onTerm of ["echo told; exit 0", "echo told"]) {
    const { code, stdout, stderr } = await run(limitText(1), `trap '${onTerm}' TERM; while :; do sleep 0.1; done`);
    assert.deepEqual([code, stdout], [76, "told\n"], stderr);
    assert.match(stderr, /--hold-max was over/u);
  }
  const { code, stdout } = await run("30d", "echo done");
  assert.deepEqual([code, stdout], [0, "done\n"]);
});
