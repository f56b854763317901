import assert from "node:assert/strict";
import { test } from "node:test";
import { fromReducer } from "@quorate/machine";
import { KINDS, OneReducer } from "../one-reducer.ts";

interface Alarms {
  readonly due: readonly number[];
  readonly fired: number;
}

function alarms(fire: (state: Alarms) => Alarms) {
  return fromReducer({
    name: "alarms",
    version: 1,
    initial: { due: [], fired: 0 } as Alarms,
    apply: (_state, due: readonly number[]) => [{ due, fired: 0 }, null],
    timer: { dueMs: ({ due }) => due[0] ?? Infinity, fire },
  });
}

const ticks = alarms(({ due, fired }) => ({ due: [due[0]! + 500], fired: fired + 1 }));
const oneAtATime = alarms(({ due, fired }) => {
  if (due[0] === 13) throw new Error("unlucky");
  return { due: due.slice(1), fired: fired + 1 };
});

for (const [kind, setup] of KINDS) {
  test(`${kind}: a late tick catches up and goes on`, () => {
    const machine = new OneReducer(ticks, setup);
    machine.call([500]);
    machine.pass(1_700);
    assert.deepEqual(machine.read(), { due: [2_000], fired: 3 });
    machine.pass(300);
    assert.deepEqual(machine.read(), { due: [2_500], fired: 4 });
  });

  test(`${kind}: a tick that is far behind catches up over several clock steps, also across restarts`, () => {
    const machine = new OneReducer(ticks, { ...setup, restarts: true });
    machine.call([500]);
    const fired = [125_000, 0, 0, 0].map((ms) => (machine.pass(ms), (machine.read() as Alarms).fired));
    assert.deepEqual(fired, [100, 200, 250, 250]);
  });

  test(`${kind}: equal deadlines all fire`, () => {
    for (const count of [2, 1_200]) {
      const machine = new OneReducer(oneAtATime, setup);
      machine.call(Array(count).fill(500));
      machine.pass(500);
      assert.deepEqual([machine.read(), machine.faults], [{ due: [], fired: count }, []]);
    }
  });

  test(`${kind}: a timer that throws keeps its earlier firings, and is reported once`, () => {
    const machine = new OneReducer(oneAtATime, setup);
    machine.call([11, 12, 13]);
    for (const ms of [20, 10, 10]) machine.pass(ms);
    assert.deepEqual(machine.read(), { due: [13], fired: 2 });
    assert.deepEqual(
      machine.faults.map(({ error }) => String(error)),
      ["Error: unlucky"],
    );
  });

  test(`${kind}: a timer that never moves its due time is reported and turned off`, () => {
    const stuck: ((state: Alarms) => Alarms)[] = [
      (state) => state,
      ({ due, fired }) => ({ due, fired: fired + 1 }),
      ({ due, fired }) => ({ due: [due[0]! - 1], fired }),
      ({ due, fired }) => ({ due: [due[0] === 5 ? 6 : 5], fired }),
    ];
    for (const fire of stuck) {
      const machine = new OneReducer(alarms(fire), setup);
      machine.call([5]);
      for (const ms of [10, 10, 10]) machine.pass(ms);
      assert.equal(machine.faults.length, 1);
      assert.match(String(machine.faults[0]!.error), /is still due/);
      assert.equal((machine.read() as Alarms).fired, 0);
    }
  });

  test(`${kind}: under log version 2, a late tick stops, as it did when that log was written`, () => {
    const machine = new OneReducer(ticks, { ...setup, logVersion: 2 });
    machine.call([500]);
    for (const ms of [1_700, 1_000]) machine.pass(ms);
    assert.deepEqual(machine.read(), { due: [500], fired: 0 });
  });
}
