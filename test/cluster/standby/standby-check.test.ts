import assert from "node:assert/strict";
import { test } from "node:test";
import { StandbyCheck } from "../../../packages/cluster/src/standby/standby-check.ts";
import { failure, fakeReplica } from "../fakes.ts";
import { TestClock } from "../../test-clock.ts";

const STORED = { standby: { lagSlots: 0 } };
const LAGGING = { standby: { lagSlots: 1, standbyTo: 9, lagMs: 0 } };

/** Asks about one group for each state. The keys `probe`, `ask`, `leader` and `absent` describe what goes wrong. */
function check(...states: Record<string, unknown>[]) {
  const clock = new TestClock();
  const replicas = states.map((state) => Object.assign(fakeReplica(state), { on: state }));
  const standbyCheck = new StandbyCheck({
    clock,
    ask: async (_node, topic, content) => {
      if (states[0]!["ask"] !== undefined) throw states[0]!["ask"] as Error;
      return standbyCheck.topics[topic]!(content);
    },
    findLeader: (group) => (states[group]!["leader"] === 0 ? undefined : 1),
    findReplica: (group) => (states[group]!["absent"] === true ? undefined : (replicas[group] as never)),
  });
  return clock.finish(standbyCheck.isStored([...states.keys()]));
}

test("groups count as stored if the standby has all of them, or if none has standby replicas", async () => {
  for (const [states, expected] of [
    [[STORED, STORED], true],
    [[{}, {}], true],
    [[STORED, {}], false],
    [[STORED, LAGGING], false],
    [[LAGGING], false],
  ] as const)
    assert.equal(await check(...states), expected);
});

test("only an open leader that has confirmed its leadership can vouch for the standby", async () => {
  const error = failure("NO_LEADER");
  for (const fault of [{ leader: 0 }, { absent: true }, { openBallot: 0 }, { probe: error }, { ask: error }])
    assert.equal(await check({ ...STORED, ...fault }), false, Object.keys(fault)[0]);
  await assert.rejects(check({ ask: new TypeError("a bug") }), TypeError);
});
