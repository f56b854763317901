import assert from "node:assert/strict";
import { test } from "node:test";
import { keyed } from "@quorate/keyed";
import { fromReducer, refuse } from "@quorate/machine";
import { listChecks as machineSuite } from "../../../packages/quorate/src/machine-suite/index.ts";

const OPTIONS = { command: () => "command", runs: 1, steps: 4 };
const reducerOf = (name: string, act) =>
  fromReducer({
    name,
    version: 1,
    initial: 0,
    effects: true,
    apply: (count: number, command, at, room) => (act(room, command, at), [count + 1, null]),
  });

/** Runs the check of several machines. Returns how many effects the rooms of `target` have got. */
function checkTogether(send, receive = () => undefined): number {
  let count = 0;
  const target = keyed(
    reducerOf("target", (_room, command, at) => command === "effect" && at.session === 0 && (count++, receive())),
  );
  machineSuite([reducerOf("sender", send), target], { target: OPTIONS, sender: OPTIONS })
    .at(-1)
    .run();
  return count;
}

const sendTo = (machine: string) => (room) => room.send(machine, "a", "effect");

test("each effect reaches its target once on each of two replicas, and jobs reach none", () => {
  let sent = 0;
  assert.equal(
    checkTogether((room) => (sent++, sendTo("target")(room), room.addJob("queue", 1))),
    sent,
  );
  assert.ok(sent > 0);
});

test("a target may refuse an effect, but must exist, have keys, and not throw", () => {
  checkTogether(sendTo("target"), () => refuse("later"));
  assert.throws(
    () => checkTogether(sendTo("target"), () => assert.fail("broken")),
    /an effect from sender to target "a" fails: .*broken/,
  );
  for (const machine of ["other", "sender"])
    assert.throws(() => checkTogether(sendTo(machine)), /has no keyed machine/);
});

test("effects that differ between replicas are found", () => {
  let count = 0;
  const [, determinism] = machineSuite(
    reducerOf("m", (room) => room.addJob("queue", count++)),
    OPTIONS,
  );
  assert.throws(
    determinism.run,
    /effects at revision \d+ is \[{queue: "queue", job: \["0", null\]}\], not \[{queue: "queue", job: \["1", null\]}\]/,
  );
});

test("the options need one entry for each machine", () => {
  const machine = reducerOf("m", () => undefined);
  for (const [machines, options] of [
    [[], {}],
    [[machine], {}],
    [[machine], { m: OPTIONS, other: OPTIONS }],
  ])
    assert.throws(() => machineSuite(machines, options), /one entry for each machine/);
});
