import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeCbor } from "@quorate/base";
import { initialMembers, LOG_LIMITS, type Replica } from "@quorate/log";
import { compose } from "@quorate/machine";
import { Upkeep } from "../../../../packages/log/src/host/upkeep/upkeep.ts";
import { MemoryCluster } from "../../memory-cluster.ts";
import { Turns } from "../../turns.ts";
import { count, GroupClient } from "../group-client.ts";

const KIB = 1024;
const LOG_BYTES_MAX = 512 * KIB;

/**
 * Returns a cluster with a second group on these nodes. Its entries are too large to be rewritten at
 * the end of the log, and too few to trigger a checkpoint.
 */
function withIdleGroup(
  nodes: readonly number[],
  replayBytesMax: number = LOG_LIMITS.replayBytesMax,
): {
  readonly cluster: MemoryCluster;
  readonly idle: readonly Replica[];
} {
  const cluster = new MemoryCluster({
    machine: () => compose([count]),
    limits: {
      logBytesMax: LOG_BYTES_MAX,
      replayBytesMax,
      checkpointEntries: 50,
      batchBytesMax: 4 * KIB,
      commandBytesMax: 4 * KIB,
      batchCommandsMax: 8,
    },
    walLimits: { segmentBytes: 64 * KIB, unitBytesMax: 16 * KIB, cacheBytesMax: 64 * KIB },
  });
  cluster.startAll();
  cluster.awaitLeader();
  const idle: Replica[] = [];
  for (const id of nodes) openGroup(cluster, id, nodes, (replica) => idle.push(replica));
  const idleClient = new GroupClient(cluster, () => idle);
  for (let n = 0; n < 20; n++) idleClient.write(2 * KIB);
  return { cluster, idle };
}

function openGroup(
  cluster: MemoryCluster,
  id: number,
  nodes: readonly number[],
  opened: (replica: Replica) => void,
): void {
  const group = { group: 2, machine: compose([count]), members: initialMembers(nodes) };
  cluster.node(id).host!.open(group, (error, replica) => {
    assert.equal(error, null);
    opened(replica);
  });
}

/** Writes to group 1, and checks that no node's log grows far beyond its target size. */
function assertLogStaysShort(cluster: MemoryCluster): void {
  const busyClient = new GroupClient(cluster, () => cluster.replicas);
  let bytesMost = 0;
  for (let n = 0; n < 1_000; n++) {
    busyClient.write(KIB);
    bytesMost = Math.max(bytesMost, ...[...cluster.nodes.values()].map(({ host }) => host!.status().walBytes));
  }
  // The 256 KiB allow for writes until the checkpoint is complete, and for segments created in
  // advance.
  assert.ok(bytesMost <= LOG_BYTES_MAX + 256 * KIB, `the log took ${bytesMost} bytes`);
}

test("an idle group does not make the log of a busy one grow without end: it takes a checkpoint", () => {
  const { cluster, idle } = withIdleGroup([1, 2, 3]);
  assertLogStaysShort(cluster);
  for (const replica of idle) assert.ok(replica.status().counters["checkpoints-for-log-size"]! > 0);
});

test("groups take checkpoints before a start would have to read too many of their entries", () => {
  for (const [replayBytesMax, takesCheckpoint] of [
    [32 * KIB, true],
    [128 * KIB, false],
  ] as const) {
    const { cluster, idle } = withIdleGroup([1, 2, 3], replayBytesMax);
    cluster.time.run(5_000);
    for (const replica of idle) assert.equal(replica.status().checkpointTo > 0, takesCheckpoint);
  }
});

test("a group that does not run takes no checkpoint, but the log stays short and keeps its entries", () => {
  const { cluster, idle } = withIdleGroup([3]);
  const { digest, appliedTo } = idle[0]!.state();
  cluster.kill(3);
  cluster.start(3);
  cluster.time.until("node 3 serves", () => cluster.node(3).replica !== null);
  assertLogStaysShort(cluster);
  const opened: Replica[] = [];
  openGroup(cluster, 3, [3], (replica) => opened.push(replica));
  cluster.time.until("the group is back", () => (opened[0]?.state().appliedTo ?? 0) >= appliedTo);
  assert.equal(opened[0]!.state().digest, digest);
});

test("votes of an idle group that are never decided do not make the log of their node grow without end", () => {
  const { cluster, idle } = withIdleGroup([1, 2, 3]);
  const deposed = idle.find((replica) => replica.state().openBallot !== 0)!;
  const id = 1 + idle.indexOf(deposed);
  cluster.isolate(id);
  // The leader votes for these entries alone, until it resigns.
  for (let n = 1; n <= 20; n++)
    deposed.submit({ session: 0, number: 1_000 + n }, 0, "count", encodeCbor("x".repeat(2 * KIB)), () => undefined);
  cluster.time.until("the others elect a leader", () =>
    idle.some((replica) => replica !== deposed && replica.state().openBallot > deposed.state().openBallot),
  );
  cluster.network.healAll();
  cluster.time.until("the old leader resigns", () => deposed.state().openBallot === 0);
  cluster.time.run(1_000);
  const client = new GroupClient(cluster, () => cluster.replicas);
  for (let n = 0; n < 700; n++) {
    client.write(KIB);
    cluster.time.run(100);
  }
  cluster.time.run(20_000);
  const { walBytes } = cluster.node(id).host!.status();
  assert.ok(walBytes <= LOG_BYTES_MAX + 256 * KIB, `the log has ${walBytes} bytes`);
});

/** The upkeep of a log with a target of 1,000 bytes, whose oldest segment group 1 needs up to slot 40. */
function createUpkeep({ bytes = 2_000, isDiskFull = false, snapshotBytes = 0, liveBytes = [100] } = {}) {
  const clock = new Turns();
  const actions = new Set<string>();
  const replica = {
    ...{ group: 1, failure: null as Error | null, appliedTo: 40, checkpointingTo: 0, replayBytes: 0, replayMs: 0 },
    limitShare: 1,
    trimmedEntries: 0,
    store: { rows: null, checkpointCost: snapshotBytes },
    requestCheckpoint: (_slot, why) => actions.add(why),
  };
  const wal = {
    bytes,
    isDiskFull,
    groups: liveBytes.map((each, index) => ({ group: index + 1, liveBytes: each })),
    findPinningGroups: () => [{ group: 1, slot: 40 }],
    freeOldestSegment: () => actions.add("copy"),
  };
  const upkeep = new Upkeep({
    options: { clock, limits: { ...LOG_LIMITS, logBytesMax: 1_000 }, walLimits: { segmentBytes: 1_000 } },
    wal,
    space: {
      account: { shortage: { isPassing: false } },
      isLogTooLong: isDiskFull,
      get isFull() {
        return wal.isDiskFull;
      },
    },
    nodeStore: {
      snapshots: { totalBytes: snapshotBytes, removeOlder: () => undefined },
      blocks: { bytes: 0, limitTo: () => undefined },
    },
    replicas: new Map([[1, replica]]),
  } as never);
  /** Returns what it does within that time, in which the entries to replay grow by `grownBytes` a second. */
  const actionsIn = (seconds: number, grownBytes = 0): string[] => {
    actions.clear();
    for (let tick = 0; tick < 10 * seconds; tick++) {
      clock.advance(100);
      replica.replayBytes += grownBytes / 10;
      upkeep.turn(clock.nowMs());
    }
    return [...actions].sort();
  };
  return { replica, wal, actionsIn };
}

test("the log is too long if it exceeds both its target and the snapshots, or if the disk is full", () => {
  for (const { actions, ...setup } of [
    { bytes: 1_000, actions: [] },
    { bytes: 1_001, actions: ["log-size"] },
    { bytes: 2_000, snapshotBytes: 2_000, actions: [] },
    { bytes: 2_001, snapshotBytes: 2_000, actions: ["log-size"] },
    { bytes: 10, isDiskFull: true, actions: ["disk-full", "log-size"] },
  ])
    assert.deepEqual(createUpkeep(setup).actionsIn(1), actions, JSON.stringify(setup));
});

test("a log within its target is too long if the index of its trimmed entries takes much memory", () => {
  for (const { trimmedEntries, snapshotBytes = 0, bytesWritten = 3_000, actions } of [
    { trimmedEntries: 100_000, actions: [] },
    { trimmedEntries: 200_000, actions: ["log-size"] },
    { trimmedEntries: 200_000, snapshotBytes: 100 * KIB * KIB, actions: [] },
    { trimmedEntries: 200_000, bytesWritten: 2_000, actions: [] },
  ]) {
    const { replica, wal, actionsIn } = createUpkeep({ bytes: 10, snapshotBytes });
    replica.trimmedEntries = trimmedEntries;
    Object.assign(wal, { bytesWritten });
    assert.deepEqual(actionsIn(1), actions, JSON.stringify({ trimmedEntries, snapshotBytes, bytesWritten }));
  }
});

test("the oldest segment is copied only after checkpoints have had their time, and not to a full disk", () => {
  const { wal, actionsIn } = createUpkeep({ bytes: 10 });
  actionsIn(100);
  wal.bytes = 2_000;
  assert.deepEqual([actionsIn(15), actionsIn(45)], [["log-size"], ["copy", "log-size"]]);
  wal.isDiskFull = true;
  assert.deepEqual(actionsIn(60), ["disk-full", "log-size"]);
});

test("entries of stopped replicas are copied at once, if they take at most half of the log", () => {
  for (const { liveBytes, isCopied } of [
    { liveBytes: [0, 0], isCopied: false },
    { liveBytes: [600, 400], isCopied: true },
    { liveBytes: [600, 401], isCopied: false },
  ]) {
    const { replica, actionsIn } = createUpkeep({ liveBytes });
    replica.failure = new Error("stopped");
    assert.equal(actionsIn(1).includes("copy"), isCopied, liveBytes.join());
  }
});

test("a node rewrites a large state to shorten its start, but only once it is quiet", () => {
  const { replica, actionsIn } = createUpkeep({ bytes: 10, snapshotBytes: 500 * KIB * KIB });
  replica.replayBytes = 300 * KIB * KIB;
  assert.deepEqual([actionsIn(10, KIB * KIB), actionsIn(10, -KIB)], [[], []]);
  assert.deepEqual([actionsIn(1, KIB), actionsIn(10, KIB)], [[], ["replay-quiet"]]);
});

test("a node is not quiet while small entries change many rows, as at the source of a move", () => {
  const { replica, actionsIn } = createUpkeep({ bytes: 10, snapshotBytes: 500 * KIB * KIB });
  const table = { changeCount: 0 };
  Object.assign(replica, { replayBytes: 300 * KIB * KIB, isServing: false });
  replica.store.rows = { tables: [table] };
  for (let second = 0; second < 10; second++) {
    table.changeCount += 1_000;
    assert.deepEqual(actionsIn(1, KIB), []);
  }
  assert.deepEqual(actionsIn(10, KIB), ["replay-quiet"]);
});
