import assert from "node:assert/strict";
import { test } from "node:test";
import { callGroup, changeRanges } from "../../../packages/cluster/src/runtime/group-calls.ts";
import { OwnClient } from "../../../packages/cluster/src/runtime/own-client.ts";
import { fakeCluster, gate } from "../fakes.ts";
import { TestClock } from "../../test-clock.ts";

function start() {
  const [clock, cluster] = [new TestClock(), fakeCluster()];
  const client = new OwnClient(clock, cluster.connect);
  return { clock, cluster, client, use: (work: unknown = null) => client.use(async () => work) };
}

test("all users share a connection, which is closed some time after the last has ended, and opened on demand", async () => {
  const { clock, cluster, client, use } = start();
  const long = gate();
  await use();
  void use(long);
  await use();
  await clock.pass(60_000);
  assert.equal(cluster.open, 1);
  long.open();
  await clock.pass(100);
  assert.equal(cluster.open, 1);
  await clock.until(() => cluster.open === 0);
  assert.equal(await client.use(async () => cluster.open, 0), 1);
  assert.equal(cluster.open, 0, "a rare call leaves no connection");
});

test("a closed client has no connection and no timer, whether or not it was in use, and refuses work", async () => {
  for (const isInUse of [false, true]) {
    const { clock, cluster, client, use } = start();
    const work = gate();
    void use(isInUse ? work : null);
    await clock.pass();
    await client.close();
    work.open();
    await assert.rejects(use(), { code: "NO_REPLICA" });
    await clock.pass();
    assert.deepEqual([cluster.open, clock.timers], [0, 0]);
  }
});

test("a step of a repair that a group declines, and an answer of the catalog of another kind, are errors", async () => {
  const [cluster, limit] = [fakeCluster(), { timeoutMs: 1 }];
  await callGroup(cluster.quorate, 2, { kind: "clear-halves" }, limit);
  cluster.on = { "clear-halves": { kind: "declined" }, "clear-report": { kind: "node" } };
  await assert.rejects(callGroup(cluster.quorate, 2, { kind: "clear-halves" }, limit), { code: "TOO_STALE" });
  await assert.rejects(changeRanges(cluster.quorate, { kind: "clear-report" }, limit), TypeError);
});
