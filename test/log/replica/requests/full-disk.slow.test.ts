import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeCbor } from "@quorate/base";
import { FullDiskPolicy } from "../../../../packages/log/src/replica/requests/full-disk.ts";
import { PeerDirectory } from "../../../../packages/log/src/replica/context/peer-directory.ts";
import { type ClusterOptions, MemoryCluster } from "../../memory-cluster.ts";
import { announcementOf, assertCases, Calls, FULL, membersOf, NONE, senderOf } from "../fakes.ts";

const KIB = 1024;
const REGAINING = { level: "full", isPassing: true };

/** Returns a cluster with small segments, so that a full disk takes effect after a few writes. */
function smallLog(options: Partial<ClusterOptions> = {}): MemoryCluster {
  const cluster = new MemoryCluster({
    ...options,
    limits: { batchBytesMax: 4 * KIB, commandBytesMax: 4 * KIB, batchCommandsMax: 8 },
    walLimits: { segmentBytes: 64 * KIB, unitBytesMax: 16 * KIB, cacheBytesMax: 0, recycledMax: 0 },
  });
  cluster.startAll();
  cluster.awaitLeader();
  return cluster;
}

test("a leader with a full disk hands over to a node that has space, and no write fails", () => {
  const cluster = smallLog();
  const full = cluster.node(cluster.leader());
  const client = cluster.client().open();
  client.appended("first");
  full.disk.bytesMax = full.disk.bytesUsed;
  for (let write = 0; write < 200; write++) client.appended(`${write} ${"x".repeat(2 * KIB)}`);
  assert.notEqual(cluster.leader(), full.id);
  assert.ok(full.host!.status().diskFull);
  assert.deepEqual(full.failures, []);
  full.disk.bytesMax = Infinity;
  cluster.time.until("the node has caught up", () => !full.host!.status().diskFull);
  cluster.settle();
});

test("with all disks full somebody leads, reads go on, and writes are refused for lack of space", () => {
  const cluster = smallLog();
  const client = cluster.client().open();
  client.appended("first");
  for (const { disk } of cluster.nodes.values()) disk.bytesMax = disk.bytesUsed;
  const codes = new Set<string>();
  for (let number = 1_000; number < 1_200 && codes.size === 0; number++) {
    let isAnswered = false;
    let mustWait = false;
    const command = encodeCbor(`${number} ${"x".repeat(2 * KIB)}`);
    const leader = cluster.node(cluster.awaitLeader()).replica!;
    leader.submit({ session: client.session, number }, 0, "words", command, (error) => {
      isAnswered = true;
      // Only a checkpoint shows that the entries were no overwrites. A client would retry meanwhile.
      if (error !== null && error.code !== "OVERLOADED") codes.add(`${error.code} ${error.outcome}`);
      mustWait = error?.code === "OVERLOADED";
    });
    cluster.time.until("an answer", () => isAnswered);
    if (mustWait) cluster.time.run(20);
  }
  assert.deepEqual([...codes], ["DISK_FULL not-applied"]);
  // A node notices that its disk is full only when its log needs the next segment. Until then it
  // may be made leader.
  cluster.time.run(5_000);
  const before = cluster.awaitLeader();
  cluster.time.run(10_000);
  assert.equal(cluster.leader(), before, "the lead does not go round");
});

test("a node whose disk was full for long still helps to elect a leader", () => {
  const cluster = smallLog();
  const leader = cluster.leader();
  const client = cluster.client().open();
  const { disk } = cluster.node([1, 2, 3].find((id) => id !== leader)!);
  disk.bytesMax = disk.bytesUsed;
  // Write more than the full disk has room for. The other two nodes are a quorum, so they keep
  // accepting writes.
  for (let write = 0; write < 200; write++) client.appended(`${write} ${"x".repeat(2 * KIB)}`);
  cluster.kill(cluster.leader());
  cluster.time.until("the two that are left have a leader", () => cluster.leader() !== 0);
});

test("a node whose log is nearly full rarely asks for entries that it cannot store", () => {
  const requests = new Map<number, number>();
  const cluster = smallLog({
    transport: (network, node) => {
      const send = network.send.bind(network);
      return Object.assign(network, {
        send: (...[group, sender, to, message]: Parameters<typeof send>): void => {
          if (message.kind === "fetch") requests.set(node, (requests.get(node) ?? 0) + 1);
          send(group, sender, to, message);
        },
      });
    },
  });
  const leader = cluster.leader();
  const client = cluster.client().open();
  const follower = cluster.node([1, 2, 3].find((id) => id !== leader)!);
  follower.disk.bytesMax = follower.disk.bytesUsed;
  for (let write = 0; write < 200; write++) client.appended(`${write} ${"x".repeat(2 * KIB)}`);
  requests.clear();
  cluster.time.run(10_000);
  const count = requests.get(follower.id) ?? 0;
  assert.ok(count > 0 && count <= 11, `${count} requests in 10 s`);
  follower.disk.bytesMax = Infinity;
  cluster.settle();
});

const heardNodes = { all: () => [1, 2, 3, 4, 5].map((node) => ({ from: senderOf(node), isAlive: true })) };

test("a leader with a full disk tries all voters in turn, because the first ones may lag too much to take over", () => {
  const successors: number[] = [];
  const transferTo = (node: number): null => {
    successors.push(node);
    return null;
  };
  const fullDisk = new FullDiskPolicy({
    group: 1,
    node: 3,
    engine: { avoidLeading: () => undefined, transferTo },
    directory: new PeerDirectory(1),
    heardNodes,
    diskShortage: () => FULL,
  });
  for (let second = 1; second <= 6; second++) fullDisk.turn(second * 1_000, true, membersOf([1, 2, 3, 4, 5]));
  assert.deepEqual(successors, [1, 2, 4, 5, 1, 2]);
});

test("a write that comes before the leader could hand over is sent to another node, not refused for good", () => {
  const request = { session: 1, number: 1 };
  const members = membersOf([1, 2, 3]);
  const engine = { avoidLeading: () => undefined, transferTo: () => ({ why: "it does not answer" }) };
  const directory = new PeerDirectory(1);
  const fullDisk = new FullDiskPolicy({
    group: 1,
    node: 1,
    engine,
    directory,
    heardNodes,
    diskShortage: () => FULL,
  });
  assert.equal(fullDisk.findRefusal(members, request)?.code, "NO_LEADER");
  for (let second = 1; second <= 3; second++) fullDisk.turn(second * 1_000, true, members);
  assert.equal(fullDisk.findRefusal(members, request)?.code, "DISK_FULL", "nobody takes over");
});

/** The policy of node 1, one of three voters. */
function startPolicy(fullNodes: number[], regainingNodes: number[] = []) {
  const calls = new Calls();
  const world = { isFull: fullNodes.includes(1), isRefused: false };
  const directory = new PeerDirectory(1);
  const announce = (node: number) =>
    announcementOf({ disk: regainingNodes.includes(node) ? REGAINING : fullNodes.includes(node) ? FULL : undefined });
  directory.setOwnAnnouncement(announce(1));
  for (const node of [2, 3]) directory.receive(senderOf(node), announce(node));
  const engine = {
    avoidLeading: (avoids: boolean) => calls.of(avoids ? "avoids" : "may lead")(),
    transferTo: (node: number) => (world.isRefused ? { why: "it lags" } : (calls.of("to")(node), null)),
  };
  const policy = new FullDiskPolicy({
    group: 1,
    node: 1,
    engine,
    directory,
    heardNodes,
    diskShortage: () => (regainingNodes.includes(1) ? REGAINING : world.isFull ? FULL : NONE),
  });
  const members = membersOf([1, 2, 3]);
  const turn = (nowMs: number, isLeader = true) => (
    policy.turn(nowMs, isLeader, members),
    [calls.take().join(), policy.dueMs]
  );
  return { world, directory, turn, refusal: () => policy.findRefusal(members, { session: 1, number: 1 }) };
}

test("a node avoids leading while its disk is full, and as leader tries to hand over each second", () => {
  const { world, turn } = startPolicy([]);
  assert.deepEqual(turn(0), ["", Infinity]);
  world.isFull = true;
  assert.deepEqual(turn(0, false), ["avoids", Infinity]);
  assert.deepEqual(
    [turn(10), turn(1_009), turn(1_010), turn(2_010)],
    [
      ["to 2", 1_010],
      ["", 1_010],
      ["to 3", 2_010],
      ["to 2", 3_010],
    ],
  );
  world.isFull = false;
  assert.deepEqual(turn(2_020), ["may lead", Infinity]);
  world.isFull = true;
  assert.deepEqual(turn(2_030), ["avoids,to 2", 3_030]);
});

test("a leader whose shortage passes stays, unless it alone has delayed writes for four seconds", () => {
  const [alone, withPeer] = [startPolicy([], [1]), startPolicy([], [1, 2])];
  assert.deepEqual([alone.turn(0), alone.turn(3_999)].flat(), ["", 4_000, "", 4_000]);
  assert.equal(alone.turn(4_000)[0], "avoids,to 2");
  assert.deepEqual([withPeer.turn(0), withPeer.turn(60_000)].flat(), ["", Infinity, "", Infinity]);
});

test("a leader whose shortage passes waits longer if its peers are low on space too", () => {
  const { directory, turn } = startPolicy([], [1]);
  directory.receive(senderOf(2), announcementOf({ disk: { level: "low", isPassing: false } }));
  assert.deepEqual([turn(0)[0], turn(29_999)[0], turn(30_000)[0]], ["", "", "avoids,to 2"]);
});

test("failed attempts to hand over are forgotten once the disk has had space", () => {
  const { world, turn, refusal } = startPolicy([1]);
  world.isRefused = true;
  for (const nowMs of [0, 1_000, 2_000]) turn(nowMs);
  for (const isFull of [false, true]) {
    world.isFull = isFull;
    turn(2_001);
  }
  assert.equal(refusal()?.code, "NO_LEADER");
});

test("writes go on as long as a quorum has space, and go to a voter that has", () => {
  const refusalOf = (fullNodes: number[]) => {
    const { turn, refusal } = startPolicy(fullNodes);
    return [turn(0)[0], refusal()?.code];
  };
  assertCases(refusalOf, [
    [[2], ["", undefined]],
    [
      [2, 3],
      ["", "DISK_FULL"],
    ],
    [[1], ["avoids,to 2", "NO_LEADER"]],
    [
      [1, 2],
      ["avoids", "DISK_FULL"],
    ],
  ]);
});

for (const { full, regaining, code } of [
  { full: [], regaining: [2], code: undefined },
  { full: [], regaining: [1], code: "OVERLOADED" },
  { full: [], regaining: [1, 2, 3], code: "OVERLOADED" },
  { full: [3], regaining: [2], code: "OVERLOADED" },
  { full: [1], regaining: [2], code: "OVERLOADED" },
  { full: [2, 3], regaining: [1], code: "DISK_FULL" },
])
  test(`with the nodes [${full.join()}] full and [${regaining.join()}] regaining space, a write gets ${code ?? "through"}`, () =>
    assert.equal(startPolicy(full, regaining).refusal()?.code, code));
