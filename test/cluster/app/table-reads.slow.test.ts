import assert from "node:assert/strict";
import { test } from "node:test";
import { range, table, typed } from "@quorate/app";
import { recordKeyOf } from "@quorate/kv";
import { KEYSPACE_MACHINE, spanOfPrefix, tenantPrefix } from "@quorate/ranges";
import { startCluster } from "../virtual-cluster.ts";

const define = (name, indexes) => table({ name, record: typed(), key: "id", indexes });
const chats = define("chats", { byUser: ["user", "at"], byCode: { unique: ["mail", "code"] } });
const idsOf = ({ records }) => records.map(({ id }) => id);
const nextOf = async (watch) => (await watch.next()).value;

async function start(t) {
  const cluster = await startCluster(t, { nodes: 1, groups: 2 });
  const q = cluster.connect();
  const { mock } = t.mock.method(process, "emitWarning", () => undefined);
  const own = q.table(chats).at("t");
  for (const id of [1, 2, 3]) await own.insert({ id, user: "ann", at: id, tags: [] });
  const countReads = async (work) => {
    const reads = cluster.world.record(
      ({ kind, from, frame }) => kind === "request" && from === q && frame.kind === "read",
    );
    await work();
    reads.end();
    return reads.packets.length;
  };
  const warningsOf = async (work) => {
    mock.resetCalls();
    await work();
    return mock.calls.map((call) => call.arguments[0].message).join("\n");
  };
  const move = (tenant, key, from, to) => {
    const span = spanOfPrefix(tenantPrefix("table.chats", tenant) + key);
    return cluster.nodes[0].moveSlice({ machine: KEYSPACE_MACHINE, span, from, to });
  };
  return { cluster, q, own, ofAnn: own.query("byUser", { user: "ann" }), countReads, warningsOf, move };
}

test("a page, a count and a lookup each cost one request", async (t) => {
  const { q, own, ofAnn, countReads } = await start(t);
  for (const read of [
    () => ofAnn.page(),
    () => ofAnn.count(),
    () => own.list(),
    () => own.first("byUser", { user: "nobody" }),
    () => q.table(chats).at("empty").find("user", "ann"),
  ])
    assert.equal(await countReads(read), 1, String(read));
});

test("a page waits for a committed transaction that its group has not resolved", async (t) => {
  const { cluster, q, ofAnn, move } = await start(t);
  // The lower group coordinates, so the intent is in the higher one.
  await move("first", "", 3, 2);
  await move("t", "", 2, 3);
  for (const id of [3, 4]) {
    const record = { id, user: "ann", at: id, isNew: true };
    cluster.stepTraps.delay("resolve", 1, 300);
    await q.transact((tx) => ["first", "t"].forEach((tenant) => tx.table(chats).at(tenant).put(record)));
    assert.deepEqual((await ofAnn.page()).records.at(-1), record);
  }
});

test("a page is complete if its tenant is split, or its records are large", async (t) => {
  const { own, ofAnn, move, countReads } = await start(t);
  const check = async () => assert.deepEqual([idsOf(await ofAnn.page()), await ofAnn.count()], [[1, 2, 3], 3]);
  await move("t", "", 2, 3);
  await move("t", "record/", 3, 2);
  await check();
  await move("t", "record/", 2, 3);
  assert.equal(await countReads(check), 2);
  const ids = Array.from({ length: 75 }, (_, at) => 10 + at);
  for (const id of ids) await own.put({ id, user: "ben", photo: new Uint8Array(60_000) });
  assert.deepEqual(idsOf(await own.find("user", "ben")), ids);
  await assert.rejects(own.put({ id: 9, photo: new Uint8Array(2 << 20) }), {
    code: "TOO_LARGE",
    message: /"t", key 9/,
  });
});

test("a damaged entry finds no record", async (t) => {
  const { q, own } = await start(t);
  for (const [at, value] of [recordKeyOf("id", 1), recordKeyOf("id", 9), "indexes", Uint8Array.of(0xff)].entries())
    await q.tenants("table.chats").at("t").put(`index/1/sben\0as${at}\0`, value);
  assert.equal(await own.first("byUser", { user: "ben" }), null);
});

test("equal watches share their reads, but neither their records nor their end", async (t) => {
  const { cluster, q, own, ofAnn, countReads } = await start(t);
  const stop = new AbortController();
  const [first, slow, ...others] = [ofAnn.watch({ signal: stop.signal }), ofAnn.watch(), ofAnn.watch(), ofAnn.watch()];
  const expect = async (watches, ids) => {
    for (const page of await Promise.all(watches.map(nextOf))) {
      assert.deepEqual(idsOf(page), ids);
      for (const { tags } of page.records.splice(0)) assert.equal(tags.push("spoilt"), 1);
    }
  };
  await expect([first, slow, ...others], [1, 2, 3]);
  const ending = first.next();
  stop.abort();
  assert.equal((await ending).done, true);
  assert.equal(await countReads(() => Promise.all([own.update(1, { at: 9 }), expect(others, [2, 3, 1])])), 1);
  await own.delete(2);
  const [late, different] = [ofAnn.watch(), ofAnn.watch({ descending: true })];
  await expect([late], [3, 1]);
  await expect([different], [1, 3]);
  await expect(others, [3, 1]);
  await expect([slow], [3, 1]);
  cluster.world.cut(q, cluster.nodes);
  await assert.rejects(ofAnn.watch().next(), { name: "QuorateError", outcome: "not-applied" });
  for (const watch of [slow, late, different, ...others]) await watch.return();
});

test("first needs all fields of a unique index, and the first of any other", async (t) => {
  const { own } = await start(t);
  await own.update(2, { mail: "a", code: "secret" });
  assert.equal((await own.first("byCode", { mail: "a", code: "secret" })).id, 2);
  await assert.rejects(own.first("byCode", { mail: "a" }), { message: /first needs .* "code"/ });
  await assert.rejects(own.first("byUser", {}), { message: /first needs .* "user"/ });
});

test("each kind of read warns of a value exactly if its type differs from the stored one", async (t) => {
  const { q, warningsOf } = await start(t);
  const stored = { boolean: true, Date: new Date(5), number: 1.5, string: "x" };
  const given = { boolean: false, Date: range({ gt: new Date(9) }), number: range({ lt: 0 }), string: "1.50" };
  const reads = {
    page: (select) => select(q).page(),
    count: (select) => select(q).count(),
    transaction: (select) => q.transact((tx) => select(tx).page()),
    async watch(select) {
      const watch = select(q).watch();
      await watch.next();
      await watch.return();
    },
  };
  const indexes = Object.fromEntries(Object.keys(stored).map((field) => [field, ["board", field]]));
  for (const [name, read] of Object.entries(reads))
    for (const [type, value] of Object.entries(given)) {
      const definition = define(name + type, indexes);
      await q
        .table(definition)
        .at("t")
        .put({ id: 1, board: "b", ...stored });
      for (const field of Object.keys(stored)) {
        const select = (scope) =>
          scope
            .table(definition)
            .at("t")
            .query(field, { board: "b", [field]: value });
        const expected = field === type ? /^$/ : new RegExp(`a ${type} in "${field}".* have a ${field} there`);
        assert.match(await warningsOf(() => read(select)), expected, `${name} of ${field} by a ${type}`);
      }
    }
});

test("an option that a method does not take is refused", async (t) => {
  const { own } = await start(t);
  const calls = {
    insert: [{ id: 4 }],
    put: [{ id: 4 }],
    update: [4, {}],
    delete: [4],
    get: [1],
    getMany: [[1]],
    all: [range({ gt: 0 })],
    query: ["byUser", {}],
    first: ["byUser", { user: "ann" }],
    count: ["user", "ann"],
    nextNumber: [],
    list: [],
    find: ["user", "ann"],
  };
  for (const [method, values] of Object.entries(calls))
    await assert.rejects(async () => own[method](...values, { ttlMs: 1 }), { code: "BAD_OPTION", message: /ttlMs/u });
  assert.equal(await own.get(4), null);
});

test("a cursor of another index is refused, but pages go on where the type of a field changes", async (t) => {
  const { q } = await start(t);
  const own = q.table(define("places", { byRank: ["rank"], byName: ["name"] })).at("t");
  await own.put({ id: 1, rank: 5, name: "a" });
  await own.put({ id: 2, rank: "top", name: "b" });
  const { next: after } = await own.query("byRank").page({ limit: 1 });
  await assert.rejects(own.query("byName").page({ after }), { code: "BAD_OPTION", message: /from another index/u });
  assert.deepEqual(idsOf(await own.query("byRank").page({ after })), [2]);
  await own.delete(1);
  assert.deepEqual(idsOf(await own.query("byRank").page({ after })), [2]);
});
