import assert from "node:assert/strict";
import { test } from "node:test";
import { WakeUps } from "../../packages/client/src/wake-ups.ts";
import { FakeClock } from "./fake-clock.ts";

function setUp(work = (_wakeUps: WakeUps) => Infinity) {
  const clock = new FakeClock();
  const runs: string[] = [];
  const wakeUps = new WakeUps(clock, (nowMs, lateMs) => (runs.push(`${nowMs}+${lateMs}`), work(wakeUps)));
  return { clock, runs, wakeUps };
}

test("all requests of one turn, and those of the work itself, cause one run", async () => {
  const { clock, runs, wakeUps } = setUp((own) => (own.scheduleAt(0), Infinity));
  for (const turn of [1, 2]) {
    wakeUps.scheduleAt(0);
    wakeUps.scheduleAt(0);
    assert.equal(clock.timers, 0);
    await clock.settle();
    assert.deepEqual([runs.length, clock.timers], [turn, 0]);
  }
});

test("one timer serves the nearest deadline, and a later one can be set after it", async () => {
  const { clock, runs, wakeUps } = setUp();
  for (const atMs of [30, 10, 20]) wakeUps.scheduleAt(atMs);
  await clock.pass(100);
  wakeUps.scheduleAt(150);
  clock.freeze(57);
  await clock.settle();
  assert.deepEqual(runs, ["10+0", "157+7"]);
});

test("work that is always due runs once a millisecond", async () => {
  const { clock, runs, wakeUps } = setUp(() => 0);
  wakeUps.scheduleAt(0);
  await clock.pass(2);
  assert.deepEqual(runs, ["0+0", "1+0", "2+0"]);
});

test("after stop, nothing runs and no timer is left", async () => {
  const { clock, runs, wakeUps } = setUp();
  for (const atMs of [10, 0]) wakeUps.scheduleAt(atMs);
  wakeUps.stop();
  wakeUps.scheduleAt(5);
  assert.equal(clock.timers, 0);
  await clock.pass(100);
  assert.deepEqual(runs, []);
});
