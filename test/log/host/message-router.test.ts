import assert from "node:assert/strict";
import { test } from "node:test";
import { MessageRouter } from "../../../packages/log/src/host/message-router.ts";
import { Counters } from "../../../packages/log/src/replica/context/counters.ts";
import { Turns } from "../turns.ts";
import { Calls, senderOf } from "./fakes.ts";

interface Scene {
  /** Fields of the replica of group 7; `null` if it has none. */
  readonly replica?: object | null;
  readonly isAdmitted?: boolean;
  readonly isMissing?: boolean;
  readonly isWanted?: boolean;
  readonly leader?: number;
  readonly leftAt?: number;
}

/** Returns the calls and counters that a message of node 2 for group 7 causes. The newest snapshot has slot 20. */
function route(
  message: object,
  { replica = {}, isAdmitted = true, isMissing = false, isWanted = false, leader, leftAt = -1 }: Scene = {},
): string[] {
  const calls = new Calls();
  const counters = new Counters();
  const methods = calls.of("receive", "receiveDigest", "receiveFaultMessage", "requestCheckpoint", "keepLogAbove");
  new MessageRouter({
    ...calls.of("receiveOldCopy", "wakeGroup", "wakeAll", "wakeForSlot"),
    options: { clock: new Turns(), ...calls.of("onRelay", "onUnknownGroup") },
    folder: { snapshots: { latest: () => ({ slot: 20 }) } },
    formation: { receive: calls.to("formation") },
    fence: { isIdle: false, admits: () => isAdmitted, hear: calls.to("fence") },
    groups: {
      replicas: new Map(replica === null ? [] : [[7, { ...methods, appliedTo: 30, ...replica }]]),
      findLeftAt: () => leftAt,
    },
    idleTimes: { add: calls.to("idleTimes") },
    nodeWatch: { receive: calls.to("nodeWatch"), leaderOf: () => leader },
    directory: { receive: calls.to("directory") },
    snapshotSender: calls.of("sendRequestedChunk"),
    snapshotReceiver: calls.of("receiveChunk"),
    missingSnapshots: { receive: () => isMissing, heard: () => isMissing },
    counters,
    isWanted: () => isWanted,
  } as never).receive(senderOf(2), 7, message as never);
  return [...calls.take(), ...Object.keys(counters.all())];
}

test("a message from another timeline is only counted", () => {
  assert.deepEqual(route({ kind: "accept" }, { isAdmitted: false }), ["other-timeline"]);
});

test("a diverged replica sends no snapshot, and one that refuses a snapshot gets none of it", () => {
  assert.deepEqual(route({ kind: "snapshot-wanted", slot: 20 }, { replica: { isBroken: true } }), ["wakeGroup 7"]);
  assert.deepEqual(route({ kind: "snapshot-chunk" }, { replica: { hearSnapshot: () => false } }), ["wakeGroup 7"]);
});

test("a group without a replica is reported only if the message shows that this node is a member now", () => {
  for (const [kind, scene, isReported] of [
    ["heartbeat", { leader: 2 }, true],
    ["heartbeat", { leftAt: 4 }, true],
    ["heartbeat", { leftAt: 5 }, false],
    ["heartbeat", { isWanted: true }, false],
    ["pre-vote", {}, true],
    ["prepare", {}, true],
    ["prepare", { leader: 3 }, false],
    ["accepted", {}, false],
    ["snapshot-chunk", {}, false],
  ] as const)
    assert.deepEqual(route({ kind, chosenTo: 5 }, { ...scene, replica: null }), [
      ...(isReported ? ["onUnknownGroup 7 2"] : []),
      "group-not-open",
    ]);
});
