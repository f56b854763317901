import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { encodeCbor } from "@quorate/base";
import { compose, fromReducer, settlementError } from "@quorate/machine";
import { alarms, LogOfMachines, notes } from "../log-of-machines.ts";
import { KINDS, OneReducer } from "../one-reducer.ts";

const base = { name: "m", version: 1, initial: 0, apply: (count: number) => [count + 1, null] };
const timer = { dueMs: (count: number) => (count === 1 ? 5 : Infinity), fire: () => 2 };
const define = (fields: object) => fromReducer({ ...base, ...fields } as never);
const rejected = () => Promise.reject(new Error("later"));

test("an async function or a generator is refused when the machine is defined", () => {
  for (const bad of [async () => 0, function* () {}, async function* () {}, (async () => 0).bind(null)]) {
    for (const name of ["apply", "query", "sessionEnded", "upgrade", "checkCommand", "versionFor"])
      assert.throws(() => define({ [name]: bad }), { code: "BAD_OPTION", message: new RegExp(`"${name}" is a`) });
    for (const name of ["dueMs", "fire"])
      assert.throws(() => define({ timer: { ...timer, [name]: bad } }), {
        code: "BAD_OPTION",
        message: new RegExp(name),
      });
  }
  const create: typeof alarms.create = (context) => Object.assign(alarms.create(context), { apply: async () => true });
  assert.throws(() => compose([{ ...alarms, create }]), {
    code: "BAD_OPTION",
    message: /"apply" is an async function/,
  });
});

for (const [kind, setup] of KINDS) {
  // The test runner fails a test during which a rejection is not handled.
  test(`${kind}: a promise in what a function returns is a fault, and its rejection is handled`, async () => {
    const atCall = [
      [{ apply: rejected }, /"apply" returned a promise/],
      [{ apply: () => [{ a: rejected(), b: [rejected()] }, rejected()] }, /\["a"\]: it is an instance of Promise/],
      [{ apply: () => [1, new Map([[rejected(), rejected()]])] }, /an instance of Promise/],
      [{ checkCommand: rejected }, /"checkCommand" returned a promise/],
      [
        { timer: { ...timer, dueMs: (count: number) => (count === 0 ? Infinity : rejected()) } },
        /"dueMs" returned a promise/,
      ],
    ] as const;
    for (const [fields, reason] of atCall) {
      const machine = new OneReducer(define(fields), setup);
      assert.match(String(machine.call(null)), reason);
      assert.equal(machine.read(), 0);
    }
    const machine = new OneReducer(
      define({ query: rejected, sessionEnded: rejected, timer: { ...timer, fire: rejected } }),
      setup,
    );
    machine.call(null);
    assert.throws(() => machine.read(), /"query" returned a promise/);
    machine.pass(5);
    machine.pass(4_000_000);
    assert.deepEqual(
      machine.faults.map(({ error }) => /"(\w+)" returned a promise/.exec(String(error))?.[1]),
      ["query", "fire", "sessionEnded"],
    );
    await setImmediate();
  });

  test(`${kind}: the caller reads what was thrown, whatever it is`, () => {
    const thrown = [
      [new Error("sold out"), "sold out"],
      ["sold out", "sold out"],
      [{ code: 7 }, '{"code":7}'],
      [Object.create(null), "a value that cannot be converted to text"],
      [new Error("😀".slice(0, 1)), "\uFFFD"],
      [new Error("x".repeat(1e6)), `${"x".repeat(1_000)}…`],
    ];
    for (const [error, reason] of thrown) {
      const fail = () => {
        throw error;
      };
      assert.equal(new OneReducer(define({ apply: fail }), setup).call(null), `MACHINE_FAULT: ${reason}`);
      assert.equal(new OneReducer(define({ checkCommand: fail }), setup).call(null), `BAD_COMMAND: ${reason}`);
    }
  });
}

test("replicas that word an error differently have the same digest and image", () => {
  const [one, other] = ["sold out", "no seats left"].map((words) => {
    const machine = new OneReducer(define({ apply: () => assert.fail(words) }));
    machine.call(null);
    return machine.image();
  });
  assert.deepEqual(one, other);
});

test("a repeated request gets the reason again", () => {
  const log = new LogOfMachines(compose([notes]));
  const session = log.open(10_000);
  log.note(session, 1, "boom");
  const error = settlementError({ session, number: 1 }, log.call(session, 1, "notes", encodeCbor("boom")))!;
  assert.match(error.message, /: boom$/);
});
