import assert from "node:assert/strict";
import { test } from "node:test";
import { QuorateError } from "@quorate/base";
import { NodeReporter } from "@quorate/placement";
import { SpaceShortage } from "../../packages/placement/src/node/space-shortage.ts";
import { MemoryCluster } from "../log/memory-cluster.ts";

test("a node reports an arriving snapshot only if its replica lacks slots of it", () => {
  const cluster = new MemoryCluster();
  cluster.startAll();
  const { host, replica } = cluster.node(cluster.awaitLeader());
  const { group, appliedTo } = replica!.state();
  const arrivingAt = (slot: number): readonly number[] => {
    const arriving = [{ group, slot, receivedBytes: 5, totalBytes: 10 }];
    const reporter = new NodeReporter({
      clock: cluster.time.clock(),
      host: { status: () => ({ ...host!.status(), arriving }) },
      replicas: () => [replica!],
      machines: [],
    });
    return reporter.report().groups[0]!.arriving;
  };
  assert.deepEqual(arrivingAt(appliedTo + 1), [5, 10]);
  // The transfer has stopped, and the replica has learned the slots from the log of a peer.
  assert.deepEqual(arrivingAt(appliedTo), [0, 0]);
});

test("a node reports which of its replicas have stopped", () => {
  const cluster = new MemoryCluster();
  cluster.startAll();
  const { host, replica } = cluster.node(cluster.awaitLeader());
  const error = new QuorateError("DIVERGED", "the results differ", { outcome: "not-applied" });
  const reporter = new NodeReporter({
    clock: cluster.time.clock(),
    host: host!,
    replicas: () => [replica!, { state: () => ({ ...replica!.state(), group: 7, error }) }],
    machines: [],
  });
  assert.deepEqual(
    reporter.report().groups.map(({ group, role }) => [group, role]),
    [
      [replica!.state().group, "leader"],
      [7, "stopped"],
    ],
  );
});

test("a node reports a full disk for five minutes after a snapshot did not fit", () => {
  const cluster = new MemoryCluster();
  cluster.startAll();
  const { host } = cluster.node(cluster.awaitLeader());
  const isFullAfter = (noSpaceAgeMs: number): boolean => {
    const reporter = new NodeReporter({
      clock: cluster.time.clock(),
      host: { status: () => ({ ...host!.status(), noSpaceAgeMs }) },
      replicas: () => [],
      machines: [],
    });
    return reporter.report().diskFull;
  };
  assert.deepEqual([0, 299_000, 301_000, Infinity].map(isFullAfter), [true, true, false, false]);
});

test("if snapshots do not fit again and again, a node reports a full disk for longer each time", () => {
  const shortage = new SpaceShortage(100);
  const lastsFrom = (fromMs: number): number => {
    let nowMs = fromMs;
    while (shortage.lasts(nowMs, fromMs)) nowMs += 1;
    return nowMs - fromMs;
  };
  assert.equal(shortage.lasts(0, -Infinity), false);
  assert.equal(lastsFrom(1_000), 100);
  assert.equal(lastsFrom(1_110), 200);
  // The same transfer is tried again before the node has reported the shortage.
  assert.equal(lastsFrom(1_200), 200);
  assert.equal(lastsFrom(1_450), 400);
  assert.equal(lastsFrom(5_000), 100);
});
