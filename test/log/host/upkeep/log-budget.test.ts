import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeCbor } from "@quorate/base";
import { initialMembers, LOG_LIMITS, type Replica } from "@quorate/log";
import { compose } from "@quorate/machine";
import type { OpenedFolder } from "../../../../packages/log/src/host/data-folder.ts";
import { LogBudget } from "../../../../packages/log/src/host/upkeep/log-budget.ts";
import { ReplayBudget } from "../../../../packages/log/src/host/upkeep/replay-budget.ts";
import type { GroupReplica } from "../../../../packages/log/src/replica/group-replica.ts";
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
  for (const replica of idle) assert.ok(replica.status().checkpointTo > 0, "an idle replica took no checkpoint");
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

test("a node with a large state takes the checkpoints that shorten its start, but only once it is quiet", () => {
  const MIB = KIB * KIB;
  const requests = new Set<number>();
  const replicas = [300, 10].map((mebibytes, group) => ({
    group,
    replayBytes: mebibytes * MIB,
    requestCheckpoint: () => requests.add(group),
  }));
  let nowMs = 0;
  const budget = new ReplayBudget(
    { nowMs: () => nowMs } as never,
    LOG_LIMITS,
    { fileBytes: () => 500 * MIB },
    new Map(replicas.entries()) as never,
  );
  const grow = (...steps: number[]) => {
    for (const bytes of steps) {
      nowMs += 1_000;
      replicas[0]!.replayBytes += bytes;
      budget.requestCheckpoints();
    }
    return [...requests];
  };
  assert.deepEqual(grow(MIB, MIB, 0, 0, -MIB, 0, MIB, 0, KIB), []);
  assert.deepEqual(grow(0), [0]);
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

test("a log that is too long causes no checkpoint if the one in progress makes it short enough", () => {
  const requestsWith = (checkpointingTo: number): readonly number[] => {
    const requests: number[] = [];
    const requestCheckpoint = (slot: number): number => requests.push(slot);
    const replica = { failure: null, appliedTo: 50, checkpointingTo, requestCheckpoint };
    const wal = { bytes: LOG_LIMITS.logBytesMax + 1, findPinningGroups: () => [{ group: 1, slot: 40 }] };
    const folder = { log: { wal }, snapshots: { totalBytes: 0, latest: () => null } };
    const replicas = new Map([[1, replica as unknown as GroupReplica]]);
    new LogBudget(new Turns(), LOG_LIMITS, folder as unknown as OpenedFolder, replicas).requestCheckpoints();
    return requests;
  };
  assert.deepEqual([39, 40].map(requestsWith), [[40], []]);
});

/** Returns a budget of 1,000 bytes for a longer log, whose oldest segment group 1 needs up to slot 40. */
function createBudget() {
  const clock = new Turns();
  const calls: string[] = [];
  const replica = {
    failure: null as Error | null,
    appliedTo: 40,
    checkpointingTo: 0,
    requestCheckpoint: () => calls.push("checkpoint"),
  };
  const pinning = [{ group: 1, slot: 40 }];
  const groups = [{ group: 1, liveBytes: 100 }];
  const wal = {
    bytes: 2_000,
    isDiskFull: false,
    groups,
    findPinningGroups: () => pinning,
    freeOldestSegment: () => calls.push("copy"),
  };
  const snapshots = { totalBytes: 0, latest: () => null };
  const replicas = new Map([[1, replica]]);
  const budget = new LogBudget(
    clock,
    { ...LOG_LIMITS, logBytesMax: 1_000 },
    { log: { wal }, snapshots } as never,
    replicas as never,
  );
  const checkAfter = (ms = 0) => (clock.advance(ms), budget.requestCheckpoints(), calls.splice(0));
  return { replica, replicas, pinning, wal, snapshots, checkAfter };
}

test("the log is too long if it exceeds both its budget and the snapshots, or if the disk is full", () => {
  for (const [bytes, totalBytes, isDiskFull, isTooLong] of [
    [1_000, 0, false, false],
    [1_001, 0, false, true],
    [2_000, 2_000, false, false],
    [2_001, 2_000, false, true],
    [10, 0, true, true],
  ] as const) {
    const { wal, snapshots, checkAfter } = createBudget();
    Object.assign(wal, { bytes, isDiskFull });
    snapshots.totalBytes = totalBytes;
    assert.deepEqual(checkAfter(), isTooLong ? ["checkpoint"] : []);
  }
});

test("a checkpoint is requested once, when the replica has applied the slot", () => {
  const { replica, pinning, checkAfter } = createBudget();
  pinning.push({ group: 2, slot: 1 });
  replica.appliedTo = 39;
  assert.deepEqual(checkAfter(), []);
  replica.appliedTo = 40;
  assert.deepEqual([checkAfter(), checkAfter()], [["checkpoint"], []]);
});

test("the oldest segment is copied after the log was too long for 30 s, then every 5 s, but not to a full disk", () => {
  const { wal, checkAfter } = createBudget();
  wal.bytes = 10;
  checkAfter(20_000);
  wal.bytes = 2_000;
  assert.deepEqual(
    [29_999, 1, 4_999, 1].map((ms) => checkAfter(ms)),
    [["checkpoint"], ["copy"], [], ["copy"]],
  );
  wal.isDiskFull = true;
  assert.deepEqual(checkAfter(5_000), []);
});

test("entries of stopped replicas are copied at once, if they take at most half of the log", () => {
  for (const [stopped, unopened, isCopied] of [
    [0, 0, false],
    [600, 400, true],
    [600, 401, false],
  ] as const) {
    const { replica, replicas, wal, checkAfter } = createBudget();
    replicas.set(3, { ...replica });
    replica.failure = new Error("stopped");
    wal.groups = [stopped, unopened, 900].map((liveBytes, index) => ({ group: index + 1, liveBytes }));
    assert.deepEqual(checkAfter(), isCopied ? ["copy"] : []);
  }
});

test("nothing is copied if no group needs the oldest segment", () => {
  const { replicas, pinning, checkAfter } = createBudget();
  replicas.clear();
  pinning.length = 0;
  assert.deepEqual(checkAfter(), []);
});
