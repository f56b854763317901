import assert from "node:assert/strict";
import { test } from "node:test";
import { Peers } from "../../packages/paxos/src/peers.ts";
import { senderOf } from "./lone-engine.ts";
import { incarnationOf } from "./nodes.ts";
import { OWN, reportOf } from "./parts.ts";

const HEARD = { node: 2, incarnation: incarnationOf(2), life: 1, unit: 10 };

test("a new process is refused if it began below the write unit that was heard of its disk", () => {
  for (const [sender, isAdmitted] of [
    [{ life: 1 }, true],
    [{ life: 2, unitAtStart: 10 }, true],
    [{ life: 2, unitAtStart: 9, unit: 99 }, false],
    [{ life: 2, incarnation: 5 }, true],
  ] as const)
    assert.equal(new Peers([HEARD]).admit(senderOf(2, sender)) !== null, isAdmitted);
});

test("a new process or a higher write unit must be recorded, and nothing else", () => {
  for (const [sender, change] of [
    [{ unit: 10 }, null],
    [{ unit: 9 }, null],
    [{ unit: 11 }, { unit: 11 }],
    [{ life: 2, unitAtStart: 10 }, { life: 2 }],
  ] as const) {
    const peers = new Peers([HEARD]);
    peers.admit(senderOf(2, sender));
    assert.deepEqual([peers.heardChanged, peers.heardPeers()], [change !== null, [{ ...HEARD, ...change }]]);
  }
});

test("all disks are recorded, in the order of node and incarnation", () => {
  const disks = [
    [2, 8],
    [2, 9],
    [3, 1],
  ].map(([node, incarnation]) => ({ ...HEARD, node, incarnation }));
  assert.deepEqual(new Peers(disks.toReversed()).heardPeers(), disks);
});

test("a new process neither follows, nor is known to have chosen slots", () => {
  const peers = new Peers([HEARD]);
  const peer = Object.assign(peers.admit(senderOf(2))!, { isFollowing: true, chosenTo: 5 });
  const followsAfterReport = (life: number) => (peers.recordReport(reportOf(2, { life })), peer.isFollowing);
  assert.deepEqual([1, 2].map(followsAfterReport), [true, false]);
  peer.isFollowing = true;
  peers.admit(senderOf(2, { life: 2, unitAtStart: 10 }));
  assert.deepEqual([peer.isFollowing, peer.chosenTo], [false, 0]);
});

test("a report makes a peer active only if its node has returned or restarted", () => {
  const peers = new Peers([]);
  const peer = peers.findOrCreate(2, incarnationOf(2));
  for (const [heardMs, life, isAlive, activeMs, silentSinceMs] of [
    [10, 1, true, 10, Infinity],
    [20, 1, true, 10, Infinity],
    [30, 2, true, 30, Infinity],
    [40, 2, false, 30, 40],
    [50, 2, false, 30, 50],
    [60, 2, true, 60, Infinity],
  ] as const) {
    peers.recordReport(reportOf(2, { heardMs, life, isAlive, confirmedBallot: OWN }));
    assert.equal(peer.confirmedBallot, OWN);
    assert.deepEqual([peer.activeMs, peer.silentSinceMs], [activeMs, silentSinceMs]);
  }
});

test("nothing that a peer did in an earlier ballot counts in a new one", () => {
  const [used, fresh] = [new Peers([HEARD]), new Peers([HEARD])];
  const answers = {
    answeredMs: 5,
    votedMs: 5,
    answeredRound: 5,
    isFollowing: true,
    confirmedBallot: OWN,
    silentSinceMs: 5,
  };
  const progress = {
    acceptedTo: 9,
    acceptedToBefore: 9,
    sentToBefore: 9,
    roundBefore: 5,
    leaseHeartbeatSentMs: 5,
    grantMs: 5,
  };
  Object.assign(used.admit(senderOf(2))!, answers, progress);
  for (const peers of [used, fresh]) peers.resetProgress(3);
  assert.deepEqual(used.admit(senderOf(2)), fresh.admit(senderOf(2)));
});

test("a presumed answer counts only if it is newer than the given time", () => {
  const peers = new Peers([]);
  peers.admit(senderOf(2))!.answeredMs = 20;
  Object.assign(peers.admit(senderOf(3))!, { answeredMs: 10, isAnswerPresumed: true });
  assert.deepEqual(
    [9, 10].map((sinceMs) => peers.hasPresumedAnswer(sinceMs)),
    [true, false],
  );
});

test("a process that was refused stays refused, whatever it says later", () => {
  const peers = new Peers([HEARD]);
  for (const unitAtStart of [9, 10]) assert.equal(peers.admit(senderOf(2, { life: 2, unitAtStart })), null);
});
