import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { LOG_LIMITS } from "@quorate/log";
import { decodeBatch, findNote } from "@quorate/machine";
import type { ProposeResult } from "@quorate/paxos";
import { Batcher, type BatchNotes } from "../../../../packages/log/src/replica/requests/batcher.ts";
import type { PendingRequest } from "../../../../packages/log/src/replica/requests/pending-request.ts";

const LIMITS = { ...LOG_LIMITS, batchCommandsMax: 3, batchBytesMax: 10, batchesUndecidedMax: 4 };
const CLOCK = { nowMs: () => 0 };
const NEVER = Infinity;

function pending(number: number, bytes: number = 1): PendingRequest {
  return {
    request: { session: 1, number },
    releasedTo: 0,
    machine: "m",
    command: new Uint8Array(bytes),
    count: 1,
    bytes,
    callbacks: [],
    isProposed: false,
    isSettled: false,
    isUrgent: false,
    applyMs: 0,
    heldEntry: null,
  };
}

/**
 * Stands in for the engine: answers each proposal with `answer`, and records the batches that it
 * takes.
 */
class Taker {
  readonly taken: { readonly openBallot: number; readonly logTimeMs: number; readonly numbers: readonly number[] }[] =
    [];
  answer: ProposeResult = "taken";

  readonly propose = (openBallot: number, bytes: Uint8Array): ProposeResult => {
    if (this.answer !== "taken") return this.answer;
    const { logTimeMs, commands } = decodeBatch(bytes);
    this.taken.push({ openBallot, logTimeMs, numbers: commands.map((command) => command.request.number) });
    return "taken";
  };
}

describe("batcher", () => {
  it("A batch ends before the command that would take it over its bytes; one command is always taken.", () => {
    const batcher = new Batcher(LIMITS, CLOCK);
    const taker = new Taker();
    batcher.startLeading(7, 0, 0, true);
    batcher.add(pending(1, 6));
    batcher.add(pending(2, 6));
    batcher.add(pending(3, 50));
    batcher.propose(taker.propose, 0, NEVER, false);
    batcher.propose(taker.propose, 0, NEVER, false);
    assert.deepEqual(
      taker.taken.map((batch) => batch.numbers),
      [[1], [2], [3]],
    );
    assert.equal(batcher.waitingBytes, 0);
  });

  it("No more batches than the limit are undecided.", () => {
    const batcher = new Batcher(LIMITS, CLOCK);
    const taker = new Taker();
    batcher.startLeading(7, 0, 0, true);
    for (let number = 1; number <= 30; number++) batcher.add(pending(number));
    batcher.propose(taker.propose, 0, NEVER, false);
    assert.equal(taker.taken.length, 4);
    batcher.propose(taker.propose, 0, NEVER, false);
    assert.equal(taker.taken.length, 4);
    batcher.batchApplied(true);
    batcher.propose(taker.propose, 0, NEVER, false);
    assert.equal(taker.taken.length, 5);
  });

  it("What an engine does not take waits on, and was not handed over.", () => {
    const batcher = new Batcher(LIMITS, CLOCK);
    const taker = new Taker();
    batcher.startLeading(7, 0, 0, true);
    const one = pending(1);
    batcher.add(one);
    for (const answer of ["overloaded", "not leader", "barrier"] as const) {
      taker.answer = answer;
      assert.equal(batcher.propose(taker.propose, 0, NEVER, false), false);
      assert.equal(one.isProposed, false);
    }
    taker.answer = "taken";
    assert.equal(batcher.propose(taker.propose, 9, NEVER, false), true);
    assert.equal(one.isProposed, true);
    assert.equal(taker.taken[0]!.logTimeMs, 9, "it was stamped anew");
  });

  it("An activation that the engine refuses is not proposed later, when members may lack the version.", () => {
    const batcher = new Batcher(LIMITS, CLOCK);
    const taker = new Taker();
    batcher.startLeading(7, 0, 0, true);
    batcher.activate([{ machine: "m", version: 2, image: new Uint8Array(0) }]);
    taker.answer = "barrier";
    batcher.propose(taker.propose, 0, NEVER, false);
    taker.answer = "taken";
    batcher.propose(taker.propose, 1, NEVER, false);
    assert.deepEqual(taker.taken, []);
  });

  it("What waited when an opening ended is stamped for the next one.", () => {
    const batcher = new Batcher(LIMITS, CLOCK);
    const taker = new Taker();
    batcher.startLeading(7, 1_000, 0, true);
    batcher.add(pending(1));
    batcher.stopLeading();
    assert.equal(batcher.propose(taker.propose, 500, NEVER, false), false);
    batcher.startLeading(9, 1_100, 600, true);
    batcher.propose(taker.propose, 610, NEVER, false);
    assert.deepEqual(taker.taken, [{ openBallot: 9, logTimeMs: 1_110, numbers: [1] }]);
  });

  it("The requests of a void batch go first in the next one.", () => {
    const batcher = new Batcher(LIMITS, CLOCK);
    const taker = new Taker();
    batcher.startLeading(7, 0, 0, true);
    for (const number of [1, 2]) batcher.add(pending(number));
    batcher.propose(taker.propose, 0, NEVER, false);
    batcher.add(pending(3));
    batcher.batchApplied(false);
    assert.equal(batcher.waitingCount, 3);
    batcher.propose(taker.propose, 5, NEVER, false);
    assert.deepEqual(taker.taken[1], { openBallot: 7, logTimeMs: 5, numbers: [1, 2, 3] });
  });

  it("A clock step that leaves something due is followed by the next one only after a pause.", () => {
    const batcher = new Batcher(LIMITS, CLOCK);
    const taker = new Taker();
    batcher.startLeading(7, 100, 0, true);
    batcher.propose(taker.propose, 50, 150, false);
    batcher.batchApplied(true);
    assert.equal(batcher.isDue(50, 150), false);
    assert.equal(batcher.propose(taker.propose, 51, 150, false), false);
    assert.equal(batcher.propose(taker.propose, 100, 150, false), true);
    batcher.batchApplied(true);
    assert.equal(batcher.propose(taker.propose, 101, 201, false), true, "something else became due");
  });
});

const ACTIVATIONS = [{ machine: "m", version: 2, image: new Uint8Array(0) }];

/** A batcher that leads from time 0 on, with commands of these sizes. */
function leading(sizes: readonly number[] = [], limits = {}, notes?: BatchNotes) {
  const batcher = new Batcher({ ...LIMITS, ...limits }, CLOCK, notes);
  const taker = new Taker();
  batcher.startLeading(7, 0, 0, true);
  for (const [index, bytes] of sizes.entries()) batcher.add(pending(index + 1, bytes));
  const propose = (nowMs = 0, dueMs = NEVER, isWriting = false) =>
    batcher.propose(taker.propose, nowMs, dueMs, isWriting);
  return { batcher, taker, propose, batches: () => taker.taken.map(({ numbers }) => numbers.join("")) };
}

describe("the size of batches", () => {
  it("Commands wait for a slow disk only while the followers have a batch to decide.", () => {
    const { batcher, propose } = leading([1]);
    propose();
    batcher.add(pending(2, 1));
    assert.equal(propose(100, NEVER, true), false);
    batcher.batchApplied(true);
    assert.equal(propose(100, NEVER, true), true);
  });

  it("A long queue is proposed in order, each command once.", () => {
    const { batcher, taker, propose } = leading(Array(12_000).fill(0), { batchCommandsMax: 1_000 });
    while (propose() || batcher.undecidedCount > 0) {
      batcher.batchApplied(true);
      batcher.gate.applyTimes.learn(0);
    }
    assert.deepEqual(
      taker.taken.flatMap(({ numbers }) => numbers),
      Array.from({ length: 12_000 }, (_, index) => index + 1),
    );
    assert.equal(Math.max(...taker.taken.map(({ numbers }) => numbers.length)), 1_000);
  });
});

describe("the queue of a batcher", () => {
  it("Commands of a void batch count as waiting again, before those that were left.", () => {
    const { batcher, propose } = leading([1, 1, 1, 2]);
    propose();
    batcher.batchApplied(false);
    assert.equal(batcher.waitingBytes, 5);
    assert.deepEqual(
      batcher.removeWaiting().map(({ request }) => request.number),
      [1, 2, 3, 4],
    );
  });

  it("Only commands that are in no batch are removed, and then none waits.", () => {
    const { batcher, propose } = leading([1, 1, 1, 2]);
    propose();
    assert.deepEqual([batcher.removeWaiting().length, batcher.waitingCount, batcher.waitingBytes], [1, 0, 0]);
  });

  it("The end of a leadership, and a new one, forget batches, activations and the last clock step.", () => {
    for (const change of ["stop", "start"]) {
      const { batcher, propose } = leading();
      propose(50, 50);
      batcher.activate(ACTIVATIONS);
      if (change === "stop") batcher.stopLeading();
      else batcher.startLeading(9, 0, 0, true);
      assert.deepEqual([batcher.undecidedCount, batcher.isDue(0, NEVER)], [0, false]);
      assert.equal(batcher.nextDueMs(0, 20), change === "stop" ? Infinity : 20);
    }
  });

  it("Commands and activations are due at once.", () => {
    const { batcher } = leading();
    assert.deepEqual([batcher.nextDueMs(5, NEVER), leading([1]).batcher.nextDueMs(5, NEVER)], [Infinity, 5]);
    batcher.activate(ACTIVATIONS);
    assert.equal(batcher.nextDueMs(5, NEVER), 5);
  });
});

describe("empty batches", () => {
  it("A clock step is needed unless a command waits, or an undecided batch has reached its time.", () => {
    const { batcher, propose } = leading([1]);
    assert.equal(propose(1, 1, true), false);
    propose(10);
    assert.deepEqual([batcher.isDue(20, 10), batcher.isDue(20, 11)], [false, true]);
  });

  it("A clock step that the engine refuses stays due.", () => {
    const { batcher, taker, propose } = leading();
    taker.answer = "barrier";
    assert.deepEqual([propose(10, 10), batcher.undecidedCount, batcher.isDue(10, 10)], [false, 0, true]);
  });

  it("A note goes with the next commands, or alone once it is due.", () => {
    const proposedMs: number[] = [];
    const notes = { dueMs: 50, peek: () => Uint8Array.of(9), proposed: (nowMs: number) => proposedMs.push(nowMs) };
    const { batcher, taker, propose } = leading([], {}, notes);
    assert.deepEqual(
      [batcher.nextDueMs(0, NEVER), batcher.isDue(49, NEVER), batcher.isDue(50, NEVER)],
      [50, false, true],
    );
    assert.deepEqual([propose(49), propose(50)], [false, true]);
    batcher.add(pending(1));
    assert.equal(propose(51, NEVER, true), false);
    const carried: unknown[] = [];
    const takeOne = (_ballot: number, batch: Uint8Array) =>
      carried.push(findNote(batch)?.[0]) > 1 ? "overloaded" : "taken";
    assert.deepEqual([batcher.propose(takeOne, 52, NEVER, false), carried[0], proposedMs], [true, 9, [50, 52]]);
    batcher.stopLeading();
    assert.deepEqual([batcher.isDue(60, NEVER), taker.taken.length], [false, 1]);
  });
});
