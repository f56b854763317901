import assert from "node:assert/strict";
import { test } from "node:test";
import { type KvShape, kvMachine } from "@quorate/kv";
import { compose } from "@quorate/machine";
import { LogOfMachines } from "../../machine/log-of-machines.ts";
import { dueMsOfCommand, listOverdueKeys } from "../../../packages/kv/src/machine/overdue.ts";
import { Store } from "../../../packages/kv/src/machine/store.ts";
import { bytes } from "../log-of-one.ts";

type Command = KvShape["command"];

/** One clock step deletes so few keys. */
const EXPIRIES_MAX = 2;
const TTL_MS = 1_000;
const EXPIRING_STATE = {
  value: bytes("7"),
  createRevision: 1,
  modRevision: 1,
  version: 1,
  session: 0,
  expiresAtMs: TTL_MS,
  before: null,
} as const;
const KEYS = ["a", "b", "c", "d", "e"] as const;
const ALL_KEYS = { kind: "prefix", from: "", end: "" } as const;
const { command: commands, result: results } = kvMachine().codecs;

/** Returns a function that applies a command to a store, in which all keys have just expired. */
function createExpiredStore(): (command: Command) => KvShape["result"] {
  const log = new LogOfMachines(compose([kvMachine({ expiriesMax: EXPIRIES_MAX })]));
  const session = log.open(1_000_000);
  let number = 0;
  const send = (sent: readonly Command[]): readonly KvShape["result"][] =>
    log
      .batch(sent.map((command) => [{ session, number: ++number }, number - 1, "kv", commands.encode(command)]))
      .map((settlement) => results.decode(settlement.bytes));
  send(KEYS.map((key) => ({ kind: "put", key, value: bytes("7"), flags: 0, ttlMs: TTL_MS })));
  log.nowMs += TTL_MS;
  return (command) => send([command])[0]!;
}

const cases: readonly (readonly [what: string, command: Command, result: KvShape["result"]])[] = [
  ["increment begins with 0", { kind: "increment", key: "e", by: 1 }, { kind: "increment", value: 1 }],
  ["append begins with an empty value", { kind: "append", key: "e", tail: bytes("8") }, { kind: "append", bytes: 1 }],
  [
    "compareAndSet finds no key",
    { kind: "compareAndSet", key: "e", expected: { kind: "absent" }, value: bytes("1"), flags: 0, ttlMs: 0 },
    { kind: "compareAndSet", swapped: true, found: null },
  ],
  [
    "the delete of a range finds no key",
    { kind: "delete", range: ALL_KEYS, limit: 0, flags: 0 },
    { kind: "delete", count: 0, previous: [], more: false },
  ],
  [
    "a condition on a range holds",
    {
      kind: "transaction",
      when: [{ kind: "version", range: ALL_KEYS, operator: "=", operand: 0 }],
      operations: [{ kind: "increment", key: "e", by: 2 }],
      otherwise: [],
    },
    { kind: "transaction", succeeded: true, results: [{ kind: "increment", value: 2 }] },
  ],
  [
    "an operation of a nested transaction finds no key",
    {
      kind: "transaction",
      when: [],
      operations: [
        { kind: "transaction", when: [], operations: [{ kind: "increment", key: "e", by: 3 }], otherwise: [] },
      ],
      otherwise: [],
    },
    {
      kind: "transaction",
      succeeded: true,
      results: [{ kind: "transaction", succeeded: true, results: [{ kind: "increment", value: 3 }] }],
    },
  ],
];
for (const [what, command, result] of cases) {
  test(`if too many keys have expired for one clock step, ${what}`, () => {
    assert.deepEqual(createExpiredStore()(command), result);
  });
}

test("a key that is incremented after it has expired does not expire again", () => {
  const send = createExpiredStore();
  send({ kind: "increment", key: "e", by: 1 });
  for (const key of KEYS) send({ kind: "increment", key, by: 1 });
  assert.deepEqual(send({ kind: "increment", key: "e", by: 1 }), { kind: "increment", value: 3 });
});

test("the expiry of very many keys of one command is found", () => {
  const store = new Store();
  store.get = (key) => ({ ...EXPIRING_STATE, key });
  // So many arguments would not fit on the stack of a function.
  const operations = Array.from({ length: 200_000 }, (_, index) => {
    return { kind: "increment", key: String(index), by: 1 } as const;
  });
  assert.equal(dueMsOfCommand(store, { kind: "transaction", when: [], operations, otherwise: [] }), TTL_MS);
});

test("a command waits only for its own keys to expire, unless its ranges have more than 1,000 keys", () => {
  const store = new Store();
  store.put({ ...EXPIRING_STATE, key: "other" });
  const read = { kind: "range", range: { kind: "prefix", from: "k", end: "" } };
  const increments = Array(1_001).fill({ kind: "increment", key: "k0", by: 1 });
  const overdue = (command) => [dueMsOfCommand(store, command), listOverdueKeys(store, command, TTL_MS)];
  for (let number = 0; number < 1_000; number++) store.put({ ...EXPIRING_STATE, key: `k${number}`, expiresAtMs: 0 });
  assert.deepEqual(overdue(read), [Infinity, []]);
  assert.deepEqual(overdue({ kind: "transaction", when: [], operations: increments, otherwise: [] }), [Infinity, []]);
  store.put({ ...EXPIRING_STATE, key: "k", expiresAtMs: 0 });
  assert.deepEqual(overdue(read), [TTL_MS, ["other"]]);
});
