import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { routerOf } from "@quorate/client";
import { compare, type KeyspaceWatch, KEYSPACE_MACHINE, operation } from "@quorate/kv";
import { tenantPrefix } from "@quorate/ranges";
import { startCluster } from "./virtual-cluster.ts";

const NAME = "orders";
const PREFIX = tenantPrefix(NAME, "");
const KEYS = Array.from({ length: 26 }, (_, index) => String.fromCharCode(97 + index));
const ALL = { prefix: "" };

/** A keyspace with the keys a to z, and a function that moves those from `from` up to `end` to the other group. */
async function setUp(t: TestContext) {
  const cluster = await startCluster(t);
  const q = cluster.connect();
  const orders = q.keyspace(NAME);
  await Promise.all(KEYS.map((key) => orders.put(key, key)));
  const home = routerOf(q.client).find(KEYSPACE_MACHINE, PREFIX)!.group;
  const away = 5 - home;
  const move = async (from: string, end: string, to = away) => {
    const span = { from: PREFIX + from, end: PREFIX + end };
    const moved = await cluster.node(1).moveSlice({ machine: KEYSPACE_MACHINE, span, from: 5 - to, to });
    assert.deepEqual(moved.kind === "moved" ? moved.span : moved, span);
  };
  return { cluster, q, orders, home, away, move };
}

async function keysOf(entries: AsyncIterable<{ key: string }> | Iterable<{ key: string }>) {
  let keys = "";
  for await (const { key } of entries) keys += key;
  return keys;
}

/** Collects the changes of a watch in the background, as `key=value`. */
function collect(watch: KeyspaceWatch) {
  const seen: string[] = [];
  const done = (async () => {
    for await (const event of watch) {
      if (event.kind !== "changes") seen.push(event.kind);
      else
        seen.push(
          ...event.changes.map((change) => `${change.key}=${change.kind === "put" ? change.entry.text : change.cause}`),
        );
    }
  })();
  return { seen, done };
}

test("what needs a single log is refused before anything is sent", async (t) => {
  const q = (await startCluster(t, { nodes: 1 })).connect();
  const orders = q.keyspace(NAME);
  const untyped = orders as unknown as typeof q.kv;
  for (const attempt of [
    () => untyped.compact(1),
    () => untyped.status(),
    () => untyped.put("a", "", { ephemeral: true }),
    () => untyped.get("a", { atRevision: 1 }),
    () => untyped.watch(ALL, { fromRevision: 1 }),
    () => orders.watch(ALL, { cursor: "x" }),
    () => orders.transaction().when(compare.lockHeld("l", 1)).commit(),
    () => orders.transaction().do(operation.transaction([], [])).commit(),
    () =>
      orders
        .transaction()
        .do(operation.put("a", "", { ephemeral: true }))
        .commit(),
    () =>
      orders
        .transaction()
        .do(operation.deleteRange(ALL, { limit: 1 }))
        .commit(),
    () => q.keyspace("a/b"),
    () => q.tenants("mail").at(""),
  ])
    await assert.rejects(async () => attempt(), { code: "BAD_OPTION", outcome: "not-applied" }, String(attempt));
  const puts = Array.from({ length: 1001 }, () => operation.put("a", ""));
  await assert.rejects(
    orders
      .transaction()
      .do(...puts)
      .commit(),
    { code: "TOO_LARGE" },
  );
});

test("a resumed watch follows a key back, also if it sees the return before the departure", async (t) => {
  const { cluster, orders, home, move } = await setUp(t);
  await move("m", "~");
  // The watch takes events from both groups in turn, so these cursors give different orders.
  const cursors: string[] = [];
  for (const key of "aazaz") {
    cursors.push(await orders.watch(ALL).started());
    await orders.put(key, "");
  }
  await move("e", "f");
  await move("e", "f", home);
  await orders.put("z", "away");
  await orders.put("e", "back");
  for (const cursor of cursors) {
    for await (const event of orders.watch(ALL, { cursor, progress: true, timeoutMs: 5000 })) {
      if (event.kind === "changes" && event.changes[0]!.key === "e") break;
      await cluster.world.sleep(20);
    }
  }
});

test("a watch ends with its signal or time limit, and with compacted if its cursor is too old", async (t) => {
  const { cluster, orders, move } = await setUp(t);
  const cursor = await orders.watch(ALL).started();
  const stop = new AbortController();
  const aborted = assert.rejects(collect(orders.watch(ALL, { signal: stop.signal })).done, { code: "ABORTED" });
  const late = assert.rejects(collect(orders.watch(ALL, { timeoutMs: 1000 })).done, { code: "DEADLINE" });
  await move("a", "f");
  await late;
  stop.abort();
  await aborted;
  // A large history is kept for only ten seconds.
  const value = new Uint8Array(60_000);
  for (let round = 0; round < 80; round++) await orders.put("z", value);
  await cluster.world.sleep(16_000);
  const old = collect(orders.watch(ALL, { cursor }));
  await old.done;
  assert.deepEqual(old.seen, ["compacted"]);
});

test("a key keeps its remaining time in a move, and all keys survive a power loss", async (t) => {
  const { cluster, orders, move } = await setUp(t);
  await orders.touch("b", { ttlMs: 3000 });
  await cluster.world.sleep(2000);
  await move("a", "f");
  await cluster.world.sleep(700);
  assert.notEqual(await orders.get("b"), null);
  await cluster.world.sleep(700);
  for (const node of cluster.nodes) node.losePower();
  await Promise.all(cluster.nodes.map((node) => node.start()));
  assert.equal(await keysOf(orders.scan(ALL)), KEYS.join("").replace("b", ""));
});

test("a second loop over a watch is refused, and the first one goes on", async (t) => {
  const { cluster, orders } = await setUp(t);
  const watch = orders.watch(ALL);
  await watch.started();
  const first = watch[Symbol.asyncIterator]();
  const next = first.next();
  await assert.rejects(collect(watch).done, { code: "BAD_OPTION", message: /another loop/ });
  await orders.put("a", "1");
  assert.equal((await next).value.kind, "changes");
  await first.return!();
  const later = collect(watch);
  later.done.catch(() => undefined);
  await orders.put("b", "2");
  await cluster.world.until(() => later.seen.length > 0);
  assert.deepEqual(later.seen, ["b=2"]);
});
