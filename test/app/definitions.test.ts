import assert from "node:assert/strict";
import { test } from "node:test";
import { compareApps, loadApp, queue, room, table, typed } from "@quorate/app";

const record = typed();
const counter = (fields = {}) =>
  room({ name: "counter", state: { n: 0 }, methods: { add: (c) => ++c.state.n }, ...fields });

for (const { what, define, message } of [
  { what: "a name with a slash", define: () => counter({ name: "a/b" }), message: /the name must have/ },
  { what: "a misspelt field", define: () => counter({ migration: {} }), message: /no field "migration"/ },
  { what: "no state", define: () => counter({ state: undefined }), message: /"state" must be/ },
  { what: "an async method", define: () => counter({ methods: { get: async () => 1 } }), message: /"get" is async/ },
  { what: "an async timer", define: () => counter({ timer: async () => {} }), message: /"timer" is async/ },
  { what: "a reserved name", define: () => counter({ queries: { watch: () => 1 } }), message: /"watch" is reserved/ },
  { what: "two arguments", define: () => counter({ methods: { add: (_, a, b) => a + b } }), message: /one object/ },
  { what: "one name for both", define: () => counter({ queries: { add: () => 1 } }), message: /a method and a query/ },
  { what: "a schema for nothing", define: () => counter({ input: { ad: record } }), message: /"ad", which is no/ },
  { what: "a numbered migration", define: () => counter({ migrations: { 2: (old) => old } }), message: /a letter/ },
  { what: "no schema", define: () => queue({ name: "q", job: {} }), message: /Standard Schema/ },
  {
    what: "an index of three fields",
    define: () => table({ name: "t", record, key: "a", indexes: [["a", "b", "c"]] }),
    message: /pairs of fields/,
  },
  {
    what: "two indexes of a field",
    define: () => table({ name: "t", record, key: "a", indexes: ["b", ["b", "c"]] }),
    message: /two indexes begin with "b"/,
  },
  { what: "two rooms of one name", define: () => loadApp({ a: counter(), b: counter() }), message: /two rooms/ },
  { what: "an empty application", define: () => loadApp({ answer: 42, nothing: null }), message: /exports no room/ },
]) {
  test(`a definition with ${what} is refused`, () => {
    assert.throws(define, { code: "BAD_OPTION", message });
  });
}

const same = (old) => old;
const compare = (old, next) => compareApps(loadApp({ old }).manifest, loadApp({ next }).manifest);

for (const { what, old = {}, next, refusal } of [
  {
    what: "drops a migration",
    old: { migrations: { a: same } },
    next: {},
    refusal: /lacks or has moved the migration a/,
  },
  {
    what: "puts a migration first",
    old: { migrations: { a: same } },
    next: { migrations: { b: same, a: same } },
    refusal: /must begin with: a/,
  },
  { what: "changes the type of a field", next: { state: { n: "0" } }, refusal: /field n .* from number to string/ },
  { what: "changes the type of the state", next: { state: [] }, refusal: /the state .* from Object to Array/ },
  { what: "changes a type, with a migration", next: { state: { n: "0" }, migrations: { text: same } }, refusal: /^$/ },
  { what: "adds a field, and lets one start as null", next: { state: { n: null, more: [] } }, refusal: /^$/ },
]) {
  test(`a deploy that ${what} is ${refusal.test("") ? "accepted" : "refused"}`, () => {
    assert.match(compare(counter(old), counter(next)).refusals.join(), refusal);
  });
}

test("a comparison lists what is added and removed, and whose migrations must be tried", () => {
  const old = counter({ timer() {}, migrations: { a: same } });
  const next = counter({ methods: { reset() {} }, migrations: { a: same, b: same } });
  assert.deepEqual(compare(old, next), {
    added: ["method counter.reset", "migration counter.b"],
    removed: ["method counter.add", "timer of counter"],
    refusals: [],
    migrating: ["counter"],
  });
  assert.deepEqual(compare(old, old).migrating, []);
  assert.deepEqual(compare(old, counter({ timer() {}, migrations: { a: (state) => ({ ...state }) } })).migrating, [
    "counter",
  ]);
});
