/** A leader's queue under drawn runs, copies, void batches, shortages and changes of leader (rule 77). */
import assert from "node:assert/strict";
import { test } from "node:test";
import { LOG_LIMITS } from "@quorate/log";
import { decodeBatch } from "@quorate/machine";
import * as fc from "fast-check";
import { noLeader } from "../../../../packages/log/src/errors.ts";
import { CallbackQueue } from "../../../../packages/log/src/replica/context/callback-queue.ts";
import { Batcher } from "../../../../packages/log/src/replica/requests/batcher.ts";
import { PendingRequests } from "../../../../packages/log/src/replica/requests/pending-requests.ts";
import { SEED } from "../../../seeded-random.ts";

const callOf = (session, number, bytes = 1, releasedTo = 0) => ({
  request: { session, number },
  releasedTo,
  machine: "m",
  command: new Uint8Array(bytes),
});
const callsOf = (session, first, count, bytes = 1) =>
  Array.from({ length: count }, (_, index) => callOf(session, first + index, bytes));
/** Every fifth call is refused by its machine. */
const settlementOf = ({ session, number }) => ({
  error: number % 5 === 0 ? "REFUSED" : "",
  bytes: Uint8Array.of(65),
  revision: 1_000 * session + number,
  logTimeMs: 0,
});

class Leader {
  readonly callbacks = new CallbackQueue(() => undefined);
  readonly requests = new PendingRequests(this.callbacks);
  readonly batcher;
  readonly limits;
  /** Each copy of a call, with the answers that it has got. */
  readonly copies = [];
  readonly undecided = [];
  readonly proposed = new Set();
  /** The numbers of each session, as they have first reached the log in this ballot. */
  log = [[], [], []];
  runCount = 0;

  constructor(limits = {}) {
    this.limits = { ...LOG_LIMITS, ...limits };
    this.batcher = new Batcher(this.limits, { nowMs: () => 0 });
    this.batcher.startLeading(1, 0, 0, true);
  }

  submit({ request, releasedTo, machine, command }, copy = this.#track(request)) {
    const done = (error, reply) => copy.answers.push(error ?? reply);
    const pending = this.requests.find(request);
    if (pending !== undefined) pending.callbacks.push(done);
    else this.batcher.add(this.requests.add(request, releasedTo, machine, command, done));
  }

  submitRun(calls) {
    const copies = calls.map(({ request }) => this.#track(request));
    if (!this.requests.areNew(calls) || !this.batcher.gate.passesAtOnce(calls))
      return calls.forEach((call, index) => this.submit(call, copies[index]));
    this.runCount += 1;
    const done = (index, error, replies) =>
      (error === null ? replies : [error]).forEach((answer, at) => copies[index + at].answers.push(answer));
    this.batcher.addRun(this.requests.addRun(calls, done));
  }

  propose() {
    const take = (_ballot, batch) => {
      const { commands } = decodeBatch(batch);
      const bytes = commands.reduce((sum, { command }) => sum + command.length, 0);
      assert.ok(commands.length <= this.limits.batchCommandsMax);
      assert.ok(commands.length === 1 || batch.length <= this.batcher.entryBytesMax);
      assert.ok(commands.length === 1 || bytes <= this.limits.batchBytesMax);
      for (const { request } of commands) this.proposed.add(`${request.session}/${request.number}`);
      this.undecided.push(commands);
      return "taken";
    };
    return this.batcher.propose(take, 0, Infinity, false);
  }

  /** @param flushesAfter - the number of commands after which the step is interrupted for a turn. */
  apply(flushesAfter = -1) {
    const commands = this.undecided.shift();
    if (commands === undefined) return;
    for (const [index, { request }] of commands.entries()) {
      if (index === flushesAfter) this.callbacks.flush();
      this.log[request.session].push(request.number);
      this.requests.settle(request, settlementOf(request));
    }
    this.batcher.batchApplied(true);
  }

  /** Later batches are void too, and return to the queue before it. */
  voidAll() {
    if (this.undecided.length !== 1) return;
    this.undecided.length = 0;
    this.batcher.batchApplied(false);
  }

  requeue() {
    for (const pending of this.batcher.removeWaiting()) this.batcher.add(pending);
  }

  changeBallot() {
    const errorOf = ({ isProposed, request }) => noLeader(1, 0, isProposed ? "unknown" : "not-applied", request);
    this.batcher.stopLeading();
    this.requests.refuseAllProposed((request) => errorOf({ isProposed: true, request }));
    for (const pending of this.batcher.removeWaiting()) this.requests.refuse(pending, errorOf(pending));
    this.callbacks.flush();
    for (const { request, answers } of this.copies.filter(({ isChecked }) => !isChecked))
      if (answers[0]?.code === "NO_LEADER" && answers[0].outcome === "not-applied")
        assert.ok(!this.proposed.has(`${request.session}/${request.number}`), "a proposed call may be applied");
    for (const copy of this.copies) copy.isChecked = true;
    this.undecided.length = 0;
    this.batcher.startLeading(2, 0, 0, true);
  }

  /** Returns the calls that wait for an answer. */
  listOpen() {
    this.callbacks.flush();
    return this.copies.filter(({ answers }) => answers.length === 0).map(({ request }) => request);
  }

  #track(request) {
    this.copies.push({ request, answers: [], isChecked: false });
    return this.copies.at(-1);
  }
}

const session = fc.constantFrom(1, 2);
const steps = fc.array(
  fc.oneof(
    { weight: 4, arbitrary: fc.tuple(fc.constant("run"), session, fc.integer({ min: 2, max: 9 }), fc.nat(20)) },
    { weight: 1, arbitrary: fc.tuple(fc.constant("call"), session) },
    { weight: 2, arbitrary: fc.tuple(fc.constantFrom("copy", "copied run", "earlier copy applied"), fc.nat()) },
    { weight: 6, arbitrary: fc.tuple(fc.constantFrom("propose", "apply"), fc.nat(8)) },
    { weight: 2, arbitrary: fc.tuple(fc.constantFrom("voidAll", "requeue", "changeBallot", "low space")) },
  ),
  { maxLength: 40, size: "max" },
);

test("each call of a run is answered once, with its own result, and reaches the log in its order", async () => {
  const limits = fc.record({ batchCommandsMax: fc.constantFrom(8, 64), batchBytesMax: fc.constantFrom(100, 4_000) });
  const check = (drawnLimits, drawnSteps): void => {
    const leader = new Leader(drawnLimits);
    const next = [0, 1, 1];
    for (const [kind, ...values] of drawnSteps) {
      const open = kind.includes("cop") ? leader.listOpen() : [];
      const chosen = open[values[0] % open.length];
      if (kind === "run")
        leader.submitRun(callsOf(values[0], (next[values[0]] += values[1]) - values[1], values[1], values[2]));
      else if (kind === "call") leader.submit(callOf(values[0], next[values[0]]++));
      else if (kind === "low space") leader.batcher.entryBytesMax = 1_200;
      else if (!kind.includes("cop")) leader[kind](...values);
      else if (chosen === undefined) continue;
      else if (kind === "earlier copy applied") leader.requests.settle(chosen, settlementOf(chosen));
      else if (kind === "copy") leader.submit(callOf(chosen.session, chosen.number));
      else if (open.some(({ session: id, number }) => id === chosen.session && number === chosen.number + 1))
        leader.submitRun(callsOf(chosen.session, chosen.number, 2));
    }
    while (leader.propose() || leader.undecided.length > 0) leader.apply();
    assert.deepEqual(leader.listOpen(), []);
    assert.deepEqual([leader.requests.count, leader.batcher.waitingCount, leader.batcher.waitingBytes], [0, 0, 0]);
    for (const { request, answers } of leader.copies) {
      assert.equal(answers.length, 1);
      const [{ code = "", revision, detail }] = answers;
      const expected = settlementOf(request);
      if (code !== "NO_LEADER")
        assert.deepEqual([code, revision ?? detail.revision], [expected.error, expected.revision]);
    }
    for (const numbers of leader.log)
      assert.deepEqual(
        numbers,
        [...new Set(numbers)].toSorted((one, other) => one - other),
      );
  };
  await fc.assert(fc.property(limits, steps, check), { seed: SEED, numRuns: 500 });
});

test("a run passes the gate only if each of its calls would", () => {
  const passes = (count, bytes, limits) => new Leader(limits).batcher.gate.passesAtOnce(callsOf(1, 1, count, bytes));
  assert.deepEqual(
    [8, 9].map((count) => passes(count, 1, { batchCommandsMax: 8 })),
    [true, false],
  );
  assert.deepEqual(
    [10, 11].map((count) => passes(count, 10, { batchBytesMax: 100 })),
    [true, false],
  );
  // A machine that has not been measured may need 2 ms for a command.
  assert.deepEqual(
    [75, 256].map((count) => passes(count, 1)),
    [true, false],
  );
});

test("the leader measures a machine by the calls of its runs", () => {
  const leader = new Leader();
  leader.submitRun(callsOf(1, 1, 50));
  leader.propose();
  leader.apply();
  leader.batcher.gate.applyTimes.learn(5);
  assert.equal(leader.runCount, 1);
  assert.equal(leader.batcher.gate.applyTimes.estimate("m").toFixed(3), "0.100");
});

test("a run may release no result that is pending, and no later call may release one of the run", () => {
  const { requests } = new Leader();
  assert.equal(requests.areNew([callOf(1, 5, 1, 4), callOf(1, 6, 1, 5)]), false);
  requests.addRun([callOf(1, 5, 1, 4), callOf(1, 6, 1, 4)], () => undefined);
  assert.equal(requests.areNew([callOf(1, 7, 1, 5), callOf(1, 8, 1, 5)]), false);
  assert.equal(requests.add({ session: 1, number: 7 }, 6, "m", new Uint8Array(0), () => undefined).releasedTo, 4);
});
