import assert from "node:assert/strict";
import { test } from "node:test";
import type { IdleTime, IdleTimesReport } from "@quorate/log";
import { IdleTimes } from "../../../packages/log/src/host/idle-times.ts";
import { decodeIdleTimes } from "../../../packages/log/src/host/idle-times-file.ts";
import { Counters } from "../../../packages/log/src/replica/context/counters.ts";
import { Turns } from "../turns.ts";
import { breakDisk, Calls, diskOf, mendDisk, senderOf } from "./fakes.ts";

const timeOf = (reachedMs: number, group = 1): IdleTime => ({ group, revision: 5, batchMs: 100, reachedMs });

function createNode(clock = new Turns(), disk = diskOf(clock)) {
  const calls = new Calls();
  const counters = new Counters();
  const sent: { to: readonly number[]; times: readonly IdleTime[] }[] = [];
  const send = (_group, _sender, to: readonly number[], { times }: IdleTimesReport) => sent.push({ to, times });
  const measured: IdleTime[] = [];
  const options = { clock, disk, transport: { send } as never };
  const times = new IdleTimes({
    options,
    counters,
    measure: () => measured,
    sender: () => senderOf(1),
    wake: calls.to("wake"),
  });
  const saved = () => (disk.paths().includes("idle-times") ? decodeIdleTimes(disk.bytes("idle-times")) : null);
  /** Lets time pass, runs a turn, and returns what the file has afterwards. */
  const turnAfter = (ms: number) => {
    clock.advance(ms);
    times.turn(clock.nowMs());
    clock.run();
    return saved();
  };
  times.load();
  return { clock, disk, calls, counters, sent, measured, times, saved, turnAfter };
}

test("times are ordered by revision, then by the time of the batch, then by the time reached", () => {
  const known = timeOf(200);
  for (const [change, isAhead] of [
    [{}, false],
    [{ reachedMs: 201 }, true],
    [{ reachedMs: 199 }, false],
    [{ batchMs: 101, reachedMs: 150 }, true],
    [{ batchMs: 99, reachedMs: 300 }, false],
    [{ revision: 6, batchMs: 50, reachedMs: 50 }, true],
    [{ revision: 4, batchMs: 300, reachedMs: 300 }, false],
  ] as const) {
    const { times } = createNode();
    const other = { ...known, ...change };
    times.add([known, other]);
    assert.equal(times.get(1), isAhead ? other : known, JSON.stringify(change));
  }
});

test("the file is not written in every turn, and not for a little unsaved log time", () => {
  const { measured, turnAfter } = createNode();
  measured[0] = timeOf(200);
  assert.equal(turnAfter(10_000), null);
  measured[0] = timeOf(5_000);
  assert.equal(turnAfter(100), null);
  assert.deepEqual(turnAfter(10_000), [timeOf(5_000)]);
  measured[0] = timeOf(5_100);
  assert.deepEqual(turnAfter(10_000), [timeOf(5_000)]);
  measured[0] = timeOf(10_000);
  assert.deepEqual(turnAfter(10_000), [timeOf(10_000)]);
});

test("saves never overlap, and closing ends once", () => {
  const { clock, calls, counters, measured, times, saved } = createNode();
  clock.advance(3_000);
  measured[0] = timeOf(5_000);
  times.turn(clock.nowMs());
  times.turn(clock.nowMs() + 3_000);
  measured[0] = timeOf(5_001);
  times.close(calls.to("closed"));
  assert.equal(clock.pending, 1);
  clock.run();
  assert.deepEqual([calls.take(), saved(), counters.all()], [["wake", "closed"], [timeOf(5_001)], {}]);
});

test("a failed save is counted and repeated", () => {
  const { disk, counters, measured, turnAfter } = createNode();
  measured[0] = timeOf(5_000);
  breakDisk(disk, "create", "", "full");
  assert.equal(turnAfter(10_000), null);
  mendDisk(disk);
  assert.deepEqual([turnAfter(10_000), counters.all()], [[timeOf(5_000)], { "idle-times-not-saved": 1 }]);
});

test("an unreadable file is counted, and does not hold up the groups", () => {
  for (const operation of ["list", "read"] as const) {
    const { clock, disk, measured, turnAfter } = createNode();
    measured[0] = timeOf(5_000);
    turnAfter(10_000);
    breakDisk(disk, operation);
    const { times, counters } = createNode(clock, disk);
    clock.run();
    assert.deepEqual([times.isLoaded, times.get(1), counters.all()], [true, undefined, { "idle-times-unreadable": 1 }]);
  }
});

test("a peer is told once, after the load, about groups that were idle for long", () => {
  const { clock, sent, measured, times, turnAfter } = createNode();
  measured.push(timeOf(200), timeOf(5_000, 2));
  times.tell(2);
  times.turn(clock.nowMs());
  assert.equal(sent.length, 0);
  turnAfter(1);
  turnAfter(1);
  assert.deepEqual(sent, [{ to: [2], times: [timeOf(5_000, 2)] }]);
});

test("a message has at most 1,024 times", () => {
  for (const [groups, lengths] of [
    [1_024, [1_024]],
    [1_025, [1_024, 1]],
  ] as const) {
    const { sent, measured, times, turnAfter } = createNode();
    for (let group = 1; group <= groups; group++) measured.push(timeOf(5_000, group));
    times.tell(2);
    turnAfter(1);
    assert.deepEqual(
      sent.map((message) => message.times.length),
      lengths,
    );
  }
});
