import assert from "node:assert/strict";
import { test } from "node:test";
import { TurnSchedule } from "../../../packages/log/src/host/turn-schedule.ts";
import { Turns } from "../turns.ts";

/** Returns a schedule for the groups 1 to 3, and a function that returns the visits of each turn that is due. */
function createSchedule() {
  const clock = new Turns();
  const open = new Map([1, 2, 3].map((group) => [group, null]));
  const turns: Record<number, string>[] = [];
  const schedule: TurnSchedule = new TurnSchedule(clock, () => {
    schedule.begin();
    const woken = [...schedule.takeWoken(open, clock.nowMs())];
    turns.push(Object.fromEntries(woken.map(([group, isShort]) => [group, isShort ? "short" : "full"])));
  });
  return { clock, schedule, run: () => (clock.run(), turns.splice(0)) };
}

test("each kind of input causes a turn by itself, and only one", () => {
  const { schedule, run } = createSchedule();
  schedule.wakeGroup(1);
  assert.deepEqual(run(), [{ 1: "full" }]);
  schedule.wakeAll();
  assert.deepEqual(run(), [{ 1: "full", 2: "full", 3: "full" }]);
  schedule.wakeForSlot(1);
  assert.deepEqual(run(), [{ 1: "short" }]);
  schedule.visitAll();
  assert.deepEqual(run(), []);
});

test("only a tick visits the groups that are due", () => {
  const { clock, schedule, run } = createSchedule();
  schedule.setDue(1, clock.nowMs());
  schedule.setDue(2, clock.nowMs() + 1);
  schedule.tick();
  assert.deepEqual(run(), [{ 1: "full" }]);
  clock.advance(1);
  schedule.wake();
  assert.deepEqual(run(), [{}]);
  schedule.tick();
  assert.deepEqual(run(), [{ 2: "full" }]);
});
