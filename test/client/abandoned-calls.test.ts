import assert from "node:assert/strict";
import { test } from "node:test";
import { createClient } from "@quorate/client";
import { TestClock } from "../test-clock.ts";
import { FakeCluster } from "./fake-cluster.ts";

test("calls that have timed out without a session do not count as waiting, though an earlier call still waits", async () => {
  const clock = new TestClock();
  const cluster = new FakeCluster(clock, 1);
  // Without a quorum, the replica answers only stale reads.
  let hasQuorum = false;
  cluster.intercept = ({ kind }) => kind === "call" && !hasQuorum;
  const limits = { waitingMax: 10 };
  const client = createClient({ endpoints: cluster.endpoints, dial: cluster.dial, clock, seed: 7, limits });
  const command = new Uint8Array(1);
  const first = client.call("kv", command, { timeoutMs: 0 });
  const codes: string[] = [];
  for (let call = 0; call < 30; call++) {
    client.call("kv", command, { timeoutMs: 100 }).catch((error: { code: string }) => codes.push(error.code));
    await clock.pass(50);
  }
  await clock.pass(100);
  assert.deepEqual(codes, new Array<string>(30).fill("DEADLINE"));
  await Promise.all([client.read("kv", command, { level: "stale" }), clock.pass(10)]);
  const last = client.call("kv", command);
  hasQuorum = true;
  cluster.cut(1);
  await Promise.all([first, last, clock.pass(1000)]);
  assert.equal(cluster.applied.length, 2);
});
