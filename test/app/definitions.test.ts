import assert from "node:assert/strict";
import { test } from "node:test";
import { compareApps, loadApp, queue, room, table, typed } from "@quorate/app";
import { tableAllowingList } from "./unnamed-indexes.ts";

const record = typed();
const tableWith = (fields) => table({ name: "t", record, key: "a", ...fields });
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
  { what: "a list of indexes", define: () => tableWith({ indexes: ["b"] }), message: /give each index a name/ },
  { what: "an empty list of indexes", define: () => tableWith({ indexes: [] }), message: /Leave out an empty list/ },
  { what: "a field as its indexes", define: () => tableWith({ indexes: "b" }), message: /give each index a name/ },
  {
    what: "a named index of five fields",
    define: () => tableWith({ indexes: { i: ["a", "b", "c", "d", "e"] } }),
    message: /"i" must be a list of 1 to 4/,
  },
  {
    what: "a field twice in an index",
    define: () => tableWith({ indexes: { i: ["b", "b"] } }),
    message: /different fields/,
  },
  {
    what: "a misspelt unique index",
    define: () => tableWith({ indexes: { i: { uniqe: ["b"] } } }),
    message: /unique: such a list/,
  },
  {
    what: "two names for one index",
    define: () => tableWith({ indexes: { i: ["b"], j: { unique: ["b"] } } }),
    message: /"j" has the same fields/,
  },
  {
    what: "a numbered migration of a table",
    define: () => tableWith({ migrations: { 2: (old) => old } }),
    message: /no number/,
  },
  {
    what: "a migration that is no function",
    define: () => tableWith({ migrations: { m: {} } }),
    message: /must be a function/,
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
    altered: [],
    needed: ["method counter.add", "timer of counter"],
    hidden: [],
    refusals: [],
    migrating: ["counter"],
  });
  assert.deepEqual(compare(old, old).migrating, []);
  assert.deepEqual(compare(old, counter({ timer() {}, migrations: { a: (state) => ({ ...state }) } })).migrating, [
    "counter",
  ]);
});

const users = (more) =>
  tableAllowingList({ name: "users", record: typed(), key: "id", indexes: { byMail: ["mail"] }, ...more });

for (const { what, old = users(), next, plan, hidden = /^$/ } of [
  { what: "changes nothing", next: users(), plan: [] },
  {
    what: "changes a key",
    next: users({ key: "mail" }),
    plan: ["~ key of table users: from id to mail"],
    hidden: /key of table users changes from id to mail/,
  },
  {
    what: "renames a table",
    old: users({ indexes: [] }),
    next: users({ name: "people", indexes: [] }),
    plan: ["+ table people", "- table users"],
    hidden: /table users is removed/,
  },
  { what: "drops an index", next: users({ indexes: {} }), plan: ["- index users (mail)"] },
  {
    what: "makes an index unique",
    next: users({ indexes: { byMail: { unique: ["mail"] } } }),
    plan: ["+ unique index users (mail)", "- index users (mail)"],
  },
  {
    what: "names an index of a stored bundle",
    old: users({ indexes: ["mail"] }),
    next: users(),
    plan: ["~ name of index users (mail): from none to byMail"],
  },
  {
    what: "adds a table's migration",
    next: users({ migrations: { a: same } }),
    plan: ["+ migration a of table users"],
  },
  {
    what: "removes a table's migration",
    old: users({ migrations: { a: same } }),
    next: users(),
    plan: ["- migration a of table users"],
    hidden: /must begin with: a/,
  },
  {
    what: "reorders a table's migrations",
    old: users({ migrations: { a: same, b: same } }),
    next: users({ migrations: { b: same, a: same } }),
    plan: ["~ order of the migrations of table users: b, a"],
    hidden: /must begin with: a, b/,
  },
  {
    what: "renames a field of a room",
    old: counter(),
    next: counter({ state: { count: 0 } }),
    plan: ["+ field counter.count", "- field counter.n"],
    hidden: /field counter.n is removed or renamed/,
  },
  {
    what: "renames a field of a room by a migration",
    old: counter(),
    next: counter({ state: { count: 0 }, migrations: { a: same } }),
    plan: ["+ migration counter.a", "+ field counter.count", "- field counter.n"],
  },
]) {
  test(`a deploy that ${what} says so, and ${hidden.test("") ? "hides nothing" : "hides data"}`, () => {
    const changes = compare(old, next);
    const marked = Object.entries({ "+": changes.added, "-": changes.removed, "~": changes.altered });
    assert.deepEqual(
      marked.flatMap(([mark, names]) => names.map((name) => `${mark} ${name}`)),
      plan,
    );
    assert.match(changes.hidden.join(), hidden);
  });
}

test("a manifest without the keys of its tables can be followed, and the plan names the key", () => {
  const old = { rooms: [], queues: [], tables: [{ name: "users", indexes: ["mail"] }] };
  const { added, removed, altered, hidden } = compareApps(
    old,
    loadApp({ next: users({ indexes: ["mail"] }) }).manifest,
  );
  assert.deepEqual([...added, ...removed, ...hidden], []);
  assert.match(altered.join(), /^key of table users: .* not recorded to id$/);
});
