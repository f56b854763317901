import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryCluster } from "../memory-cluster.ts";

const LONG_MS = 30_000;

/**
 * Restarts all nodes `waitMs` after leases of 30 s were turned off. Returns how many milliseconds
 * they have no leader.
 */
function leaderlessMs(waitMs: number): number {
  const cluster = new MemoryCluster({ nodes: 3, leaseMs: LONG_MS });
  cluster.startAll();
  const leader = cluster.awaitLeader();
  cluster.client(86_400_000).open().appended("one");
  const { replica } = cluster.node(leader);
  replica!.changeMembers({ ...replica!.status().membership.members, leaseMs: 0 }, (error) => assert.equal(error, null));
  cluster.time.run(waitMs);
  assert.equal(replica!.status().membership.members.leaseMs, 0);
  for (const id of [1, 2, 3]) cluster.kill(id);
  const fromMs = cluster.time.nowMs;
  cluster.startAll();
  cluster.time.until("a leader", () => cluster.leader() !== 0, 2 * LONG_MS);
  return cluster.time.nowMs - fromMs;
}

test("a restart does not wait for leases that ended long ago", () => {
  const ms = leaderlessMs(2 * LONG_MS);
  assert.ok(ms < 2_000, `no leader for ${ms} ms`);
});

test("a restart waits for a lease that may still be used", () => {
  const ms = leaderlessMs(1_000);
  assert.ok(ms > LONG_MS, `a leader after ${ms} ms`);
});
