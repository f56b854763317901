import assert from "node:assert/strict";
import { test } from "node:test";
import type { Message } from "@quorate/paxos";
import type { Core } from "../../packages/paxos/src/core.ts";
import { promiseOf } from "./lone-engine.ts";
import { coreOf, HIGH, LOW, OWN, sync, takeKinds, takeSent } from "./parts.ts";

const fetchOf = (slotFrom: number): Message => ({ kind: "fetch", slotFrom });

/** Hands a new record to the disk, and returns the number of its output. */
function write({ durability, nowMs }: Core): number {
  durability.record({ kind: "chosen", slot: 0 });
  const seq = durability.numberRecords(nowMs);
  durability.records.takeAll();
  return seq;
}

test("a message waits for the records before it, and for no later ones", () => {
  const core = coreOf();
  write(core);
  core.sendWhenDurable([2], fetchOf(1));
  core.durability.record({ kind: "chosen", slot: 0 });
  core.sendWhenDurable([2], fetchOf(2));
  write(core);
  const sentAfter = (seq: number) => (
    core.durability.persisted(seq, seq, 0),
    takeSent(core).map(({ slotFrom }) => slotFrom)
  );
  assert.deepEqual([0, 1, 2].map(sentAfter), [[], [1], [2]]);
});

test("a waiting message is replaced only by one of the same kind to the same nodes", () => {
  const core = coreOf();
  write(core);
  for (const [index, to] of [[2], [2, 3], [3], [2]].entries()) core.sendWhenDurable(to, fetchOf(index + 1));
  core.sendWhenDurable([2], { kind: "read-request", token: 1 });
  sync(core);
  assert.deepEqual(
    takeSent(core).map(({ slotFrom, kind }) => slotFrom ?? kind),
    [4, 2, 3, "read-request"],
  );
});

test("waiting answers are dropped once a higher ballot is promised, and a prepare also if its campaign has ended", () => {
  for (const [promised, campaignBallot, kinds] of [
    [OWN, OWN, ["promise 2", "heartbeat-answer 2", "prepare 2"]],
    [OWN, 0, ["promise 2", "heartbeat-answer 2"]],
    [HIGH, OWN, []],
  ] as const) {
    const core = coreOf();
    core.acceptor.raisePromise(OWN);
    for (const kind of ["promise", "heartbeat-answer", "prepare"])
      core.sendWhenDurable([2], { ...promiseOf(OWN, []), kind } as Message);
    core.acceptor.raisePromise(promised);
    core.campaignBallot = campaignBallot;
    sync(core);
    assert.deepEqual(takeKinds(core), kinds);
  }
});

test("the durable state is that of the last synced output, and neither it nor the write unit goes back", () => {
  const core = coreOf();
  const { durability, acceptor } = core;
  for (const ballot of [LOW, OWN, HIGH]) {
    acceptor.raisePromise(ballot);
    write(core);
  }
  const report = (seq: number, unit: number) => [
    durability.persisted(seq, unit, 0),
    durability.durable.promised,
    core.sender.unit,
  ];
  assert.deepEqual(
    [report(1, 5), report(1, 6), report(2, 4)],
    [
      [true, LOW, 5],
      [false, LOW, 6],
      [true, OWN, 6],
    ],
  );
});

test("the disk is stalled if no record has become durable for more than a second", () => {
  const core = coreOf();
  const isStalledAt = (nowMs: number) => ((core.nowMs = nowMs), core.isDiskStalled);
  write(core);
  core.nowMs = 50;
  write(core);
  assert.deepEqual([1_000, 1_001].map(isStalledAt), [false, true]);
  core.durability.persisted(1, 1, 100);
  assert.deepEqual([1_100, 1_101].map(isStalledAt), [false, true]);
  core.durability.onStall(600);
  assert.deepEqual([1_700, 1_701].map(isStalledAt), [false, true]);
  core.durability.persisted(2, 2, 200);
  assert.equal(isStalledAt(9_000), false);
});

test("a slow write raises that limit fourfold, up to 30 s, unless a stall of more than 5 s explains it", () => {
  for (const [writeMs, stalledMs, limitMs] of [
    [500, 0, 2_000],
    [8_000, 0, 30_000],
    [5_500, 5_000, 22_000],
    [5_501, 5_001, 2_000],
  ]) {
    const core = coreOf();
    write(core);
    core.durability.onStall(stalledMs);
    core.nowMs = writeMs;
    sync(core);
    assert.equal(core.diskStallMs, limitMs);
    write(core);
    core.nowMs += 1_500;
    assert.equal(core.isDiskStalled, false);
  }
});
