import assert from "node:assert/strict";
import { test } from "node:test";
import { keyed } from "@quorate/keyed";
import { compose, fromReducer } from "@quorate/machine";
import { machineSuite } from "../../packages/quorate/src/machine-suite/index.ts";
import { CallRoom } from "../../packages/machine/src/reducer/room.ts";

const base = { name: "sum", version: 1, initial: 0, apply: (sum, add) => [sum + add, null] };
const sum = fromReducer(base);
const command = () => 1;

class Bank {
  name = "bank";
  version = 1;
  initial = 0;
  applyFee = 2;
  apply(cents, add) {
    return [cents + add - this.applyFee, null];
  }
}

for (const [what, call, message] of [
  ["a reducer's own member", () => fromReducer({ ...base, fee: 2 }), /without "fee".*instance of a class/],
  ["a misspelt member of a class", () => fromReducer(Object.assign(new Bank(), { qeury() {} })), /place of "query"/],
  ["a reducer without apply", () => fromReducer({ ...base, apply: undefined }), /needs "commands" or "apply"/],
  ["a reducer without a state", () => fromReducer({ name: "a", version: 1, apply: base.apply }), /needs "initial"/],
  ["a timer without a time", () => fromReducer({ ...base, timer: { fire: (state) => state } }), /never fire/],
  ["a second argument of fromReducer", () => fromReducer(base, { keyed: true }), /further argument/],
  ["no reducer", () => fromReducer(undefined), /must be an object/],
  ["a bare reducer for keyed", () => keyed(base), /made by fromReducer/],
  ["a bare reducer for compose", () => compose([base]), /fromReducer first/],
  ["a misspelt member of a machine", () => compose([{ ...sum, limit: { size: 1 } }]), /"limit" in place of "limits"/],
  ["an unknown option of compose", () => compose([sum], { dryRun: true }), /without "dryRun"/],
  ["an unknown limit", () => compose([sum], { limits: { sessionMax: 1 } }), /"sessionsMax" in place of/],
  ["an unknown option of the suite", () => machineSuite(sum, { command, run: 1 }), /"runs" in place of "run"/],
  ["a suite without runs", () => machineSuite([sum], { sum: { command, runs: 0 } }), /runs is a whole number/],
  ["a watch that the suite would replace", () => machineSuite(keyed(sum), { command, watch: command }), /Remove/],
] as const) {
  test(`${what} is refused`, () => assert.throws(call, { code: "BAD_OPTION", message }));
}

test("a reducer that is an instance of a class, and a hand-written machine, may have members of their own", () => {
  const bank = fromReducer(new Bank());
  assert.deepEqual(bank.reducer.apply(0, 5), [3, null]);
  assert.doesNotThrow(() => compose([{ ...bank, rateLimit: 5 }]));
});

test("an effect with a surplus argument or a Date as its job fails, but old entries replay with their effect", () => {
  for (const cause of [
    (room) => room.send("sum", "a", 1, { delayMs: 5 }),
    (room) => room.addJob("mails", 1, 5_000),
    (room) => room.addJob("mails", 1, new Date(5_000)),
    (room) => room.addJob("mails", 1, {}, 5_000),
    (room) => room.addJob("mails", { at: new Date(0) }),
  ]) {
    const [old, present] = [10, 11].map((logVersion) =>
      new CallRoom({ name: "sum", effects: true }, { outbox: {}, logVersion }).begin("", true),
    );
    cause(old);
    assert.throws(() => cause(present), { message: /^room\.(send|addJob)/ });
    assert.deepEqual([old.end().length, present.end()], [1, null]);
  }
});
