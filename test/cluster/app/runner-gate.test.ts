import assert from "node:assert/strict";
import { test } from "node:test";
import { Entrant, RunnerGate } from "../../../packages/cluster/src/deploys/runner-gate.ts";
import { RunnerLoad } from "../../../packages/cluster/src/deploys/runner-load.ts";
import { keyedFraction, Purpose } from "../../../sim/src/world/facts/keyed-random.ts";

function createGate() {
  const time = { nowMs: 0, isWoken: false };
  const clock = { nowMs: () => time.nowMs };
  const gate = new RunnerGate(clock, new RunnerLoad({ clock, warn() {} }), () => (time.isWoken = true));
  const admitted = [];
  let serial = 0;
  /** The method's name is its time. */
  const enter = (caller, rooms, ms, findLane = () => "fast") => {
    const calls = rooms.map((id) => ({ key: `rooms/${id}`, method: String(ms) }));
    const begin = () => admitted.push(entrant);
    const entrant = new Entrant({ caller, serial: ++serial, calls, isRead: false, findLane, begin });
    gate.enter(entrant);
    return entrant;
  };
  const endTurn = () => {
    if (time.isWoken) gate.admit();
    time.isWoken = false;
  };
  /** Returns the entrants that have run. */
  const runBatch = () => {
    endTurn();
    const batch = admitted.splice(0);
    for (const entrant of batch) {
      time.nowMs += timeOf(entrant);
      gate.finish(entrant, timeOf(entrant));
    }
    return batch;
  };
  return { gate, time, admitted, enter, endTurn, runBatch };
}

const timeOf = ({ work }) => Number(work.calls[0].method);

for (const { ms, batchSize } of [
  { ms: 0.03, batchSize: 1_667 },
  { ms: 10, batchSize: 5 },
  { ms: 150, batchSize: 1 },
])
  test(`a runner gets ${batchSize} calls of ${ms} ms at a time`, () => {
    const { enter, runBatch } = createGate();
    enter("ann", ["a"], ms);
    runBatch();
    for (let count = 0; count < 4_000; count++) enter("ann", ["a"], ms);
    assert.deepEqual([runBatch().length, runBatch().length], [batchSize, batchSize]);
  });

for (const { what, caller, room } of [
  { what: "a caller with many rooms", caller: () => "greedy", room: (index) => index % 50 },
  { what: "a room with many callers", caller: (index) => `caller ${index % 50}`, room: () => "busy" },
  { what: "another room of the same caller", caller: () => "polite", room: () => "busy" },
])
  test(`a flow of cheap calls gets half of the time beside ${what}`, () => {
    const { enter, runBatch, time } = createGate();
    enter(caller(0), [room(0)], 20);
    runBatch();
    for (let index = 0; index < 1_000; index++) enter(caller(index), [room(index)], 20);
    for (let index = 0; index < 10_000; index++) enter("polite", ["quiet"], 1);
    let politeMs = 0;
    while (time.nowMs < 10_000) politeMs += runBatch().filter((entrant) => timeOf(entrant) === 1).length;
    assert.ok(Math.abs(politeMs / time.nowMs - 0.5) < 0.05, `${politeMs} of ${time.nowMs} ms`);
  });

test("after any mix of turns, holds, returns and drops, each flow has kept its order, and the gate is empty", () => {
  for (let seed = 1; seed <= 100; seed++) {
    let draws = 0;
    const below = (count) => Math.floor(count * keyedFraction(seed, Purpose.runner, draws++));
    const { gate, time, admitted, enter, endTurn, runBatch } = createGate();
    const laneOfRoom = ["fast", "fast", "trial", "slow"];
    const entrants = [];
    const pick = (state) => {
      const found = entrants.filter((entrant) => entrant.state === state);
      return found[below(found.length)];
    };
    const actions = [
      () => {
        const rooms = Array.from({ length: 1 + below(2) * below(3) }, () => below(4));
        entrants.push(enter(`caller ${below(3)}`, rooms, [0.1, 20, 150][below(3)], () => laneOfRoom[rooms[0]]));
      },
      () => (laneOfRoom[below(4)] = ["fast", "trial", "slow"][below(3)]),
      (entrant = pick("admitted")) => entrant && gate.finish(entrant, below(2) * timeOf(entrant)),
      (entrant = pick("admitted")) => entrant && gate.hold(entrant),
      (entrant = pick("admitted")) => entrant && gate.enqueue(entrant),
      (entrant = pick("held")) => entrant && (below(2) ? gate.force(entrant) : gate.enqueue(entrant)),
      (entrant = pick("waiting")) => entrant && below(3) === 0 && gate.leave(entrant),
    ];
    for (let step = 0; step < 300; step++) {
      actions[below(3) === 0 ? 0 : below(actions.length)]();
      endTurn();
      for (const entrant of admitted.splice(0)) assert.ok(!gate.isOvertaking(entrant), `seed ${seed}`);
    }
    for (const entrant of entrants) if (entrant.state !== "waiting") gate.leave(entrant);
    while (runBatch().length > 0);
    assert.equal(pick("waiting"), undefined, `seed ${seed}`);
    time.nowMs += 10_000;
    assert.deepEqual(gate.status(), { runnerQueueMs: 0 });
    for (const lane of ["fast", "trial", "slow"]) assert.equal(enter("new", [0], 0, () => lane).state, "admitted");
  }
});
