import assert from "node:assert/strict";
import { test } from "node:test";
import { queue, room, typed } from "@quorate/app";
import { refuse, settlementError } from "@quorate/machine";
import { inUsersWords } from "@quorate/sdk";
import { collect, startApp } from "./app-cluster.ts";

const fail = () => assert.fail("a bug");
const carts = room({
  name: "carts",
  state: 0,
  methods: { add: (c) => ++c.state, deny: (_, why) => refuse(why), fail },
  queries: { broken: fail },
});
const mails = queue({ name: "mails", job: typed() });
const INTERNALS = /quorate\.(app|commit|jobs)|session \d|request \d/iu;

async function errorOf(call) {
  const error = await call.then(assert.fail, (thrown) => thrown);
  assert.doesNotMatch(error.message, INTERNALS);
  return error;
}

test("errors of calls, queries and transactions name the room", async (t) => {
  const { q } = await startApp(t, { carts });
  const cart = q.room(carts).at("$&");
  const inTransaction = (use) => q.transact((tx) => use(tx.room(carts).at("$&")));
  for (const [what, code, call] of [
    ["refusal", "REFUSED", () => cart.deny("no")],
    ["bug", "MACHINE_FAULT", () => cart.fail()],
    ["bug in a query", "BAD_COMMAND", () => cart.broken()],
    ["argument that is no data", "BAD_COMMAND", () => cart.add(() => 1)],
    ["large argument", "TOO_LARGE", () => cart.add(new Uint8Array(9 << 20))],
    ["refused part", "REFUSED", () => inTransaction((each) => each.deny("no"))],
    ["bug in a part", "MACHINE_FAULT", () => inTransaction((each) => each.fail())],
    ["bug in a read", "BAD_COMMAND", () => inTransaction((each) => each.broken())],
    ["part that is no data", "BAD_COMMAND", () => inTransaction((each) => each.add(() => 1))],
  ]) {
    const error = await errorOf(call());
    assert.equal(error.code, code, what);
    assert.match(error.message, /room carts "\$&"/u, what);
  }
  assert.match((await errorOf(q.transact((tx) => tx.queue(mails).add(1)))).message, /\(queue mails\)/u);
  const reason = 'machine "quorate.app" (request 1 of session 2)';
  await assert.rejects(cart.deny(reason), ({ message }) => message.startsWith(reason));
});

test("the code and data of a refusal reach the caller of a method, a query or a transaction", async (t) => {
  const deny = (c, code) => refuse("too late", { code, data: c.state.items });
  const shelves = room({
    name: "shelves",
    state: { items: [{ cents: 5n }] },
    methods: { deny },
    queries: { peek: deny },
  });
  const { q } = await startApp(t, { shelves });
  const shelf = q.room(shelves).at("a");
  const refused = { code: "LATE", data: [{ cents: 5n }] };
  for (const call of [shelf.deny, shelf.peek, (code) => q.transact((tx) => tx.room(shelves).at("a").deny(code))]) {
    const error = await errorOf(call("LATE"));
    assert.deepEqual([error.code, error.detail.reason, error.refused], ["REFUSED", "too late", refused]);
  }
  assert.equal((await errorOf(shelf.deny("no spaces"))).code, "MACHINE_FAULT");
});

test("an unknown outcome names the room, and can be settled", async (t) => {
  const { q, cluster } = await startApp(t, { carts });
  const limit = { timeoutMs: 500 };
  await q.room(carts).at("a").add();
  await q.transact((tx) => tx.room(carts).at("a").add());
  for (const id of [1, 2, 3]) cluster.node(id).kill();
  const errors = await Promise.all([
    errorOf(q.room(carts).at("a", limit).add()),
    errorOf(q.transact((tx) => tx.room(carts).at("a").add(), limit)),
    errorOf(collect(q.room(carts).keys(limit))),
    errorOf(collect(q.room(carts).at("a", limit).watch())),
  ]);
  assert.match(errors[0].message, /^The call to room carts "a" had no answer/u);
  for (const { outcome, message, request } of errors.slice(0, 2)) {
    assert.equal(outcome, "unknown");
    assert.match(message, /settle\(\) asks the log/u);
    assert.ok(request.number > 0);
  }
});

test("only the message of an error changes", () => {
  const settlement = { error: "MACHINE_FAULT", bytes: Buffer.from("it failed"), reason: "a bug", revision: 9 };
  const error = settlementError({ session: 7, number: 5, group: 2 }, settlement);
  const named = inUsersWords(error, "carts/a");
  assert.equal(named.message, 'The call to room carts "a": it failed: a bug');
  assert.deepEqual(Object.entries(named), Object.entries(error));
});
