import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { test } from "node:test";
import { startTestCluster } from "quorate";
import { BIN, finished } from "../../../quorate/command.ts";
import { limitText } from "../../../real-time.ts";

test("a periodic command that has succeeded exits with 0, even if no cluster can record its run", async (t) => {
  await using cluster = await startTestCluster({ nodes: 1 });
  const args = ["lock", "run", "daily", "--once-per", "24h", "--ttl", limitText(6), "--", "sh", "-c", "echo runs; cat"];
  const env = { ...process.env, QUORATE_ENDPOINTS: cluster.endpoints.join() };
  const child = spawn(process.execPath, [BIN, ...args], { env, detached: true });
  t.after(() => child.kill());
  const ended = finished(child);
  await Promise.race([once(child.stdout, "data"), ended]);
  await cluster.stop();
  child.stdin.end();
  const { code, stderr } = await ended;
  assert.equal(code, 0, stderr);
  assert.match(stderr, /did not confirm the run, so daily may run again/u);
});

test("a periodic command that obeys SIGTERM by exiting with 0 is still due", async (t) => {
  await using cluster = await startTestCluster({ nodes: 1 });
  const env = { ...process.env, QUORATE_ENDPOINTS: cluster.endpoints.join() };
  const start = (script: string) =>
    spawn(
      process.execPath,
      [BIN, "lock", "run", "daily", "--once-per", "24h", "--ttl", limitText(10), "--", "sh", "-c", script],
      { env, detached: true },
    );
  const child = start("trap 'exit 0' TERM; echo runs; while :; do sleep 0.1; done");
  t.after(() => child.kill());
  const ended = finished(child);
  await Promise.race([once(child.stdout, "data"), ended]);
  child.kill("SIGTERM");
  const { code, stderr } = await ended;
  assert.equal(code, 0, stderr);
  assert.match(stderr, /daily is still due/u);
  assert.match((await finished(start("echo again"))).stdout, /again/u);
});
