import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { routerOf } from "@quorate/client";
import { compare, type Keyspace, type KeyspaceWatch, KEYSPACE_MACHINE, operation } from "@quorate/kv";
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

test("each method of one key works as in kv, and keyspaces and tenants are separate", async (t) => {
  const { cluster, q, orders } = await setUp(t);
  const [ann, ben] = ["ann", "ben"].map((tenant) => q.tenants(NAME).at(tenant)) as [Keyspace, Keyspace];
  const { revision } = await ann.put("a", "1");
  assert.deepEqual(
    [(await ann.get("a"))!.modRevision, await ben.get("a"), (await orders.get("a"))!.text],
    [revision, null, "a"],
  );
  assert.equal((await ann.increment("a", 2)).value, 3);
  assert.equal((await ann.append("a", "x")).bytes, 2);
  await assert.rejects(ann.increment("a"), { refusal: "NOT_A_NUMBER", message: /^The key "a" does/ });
  const { swapped, found } = await ann.compareAndSet("a", "3x", "4");
  assert.deepEqual([swapped, found!.key], [true, "a"]);
  assert.equal((await ann.put("a", "5", { previous: true })).previous!.text, "4");
  assert.equal((await ann.delete("a", { previous: true })).previous!.key, "a");
  await ann.put("é".repeat(512), "");
  await assert.rejects(ann.put("é".repeat(513), ""), { code: "TOO_LARGE" });
  await orders.touch("z", { ttlMs: 500 });
  await cluster.world.sleep(1000);
  assert.deepEqual(
    [await orders.count(ALL), await ann.count(ALL), await q.kv.get("a")],
    [{ count: 25 }, { count: 1 }, null],
  );
});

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

test("reads, deletes and transactions over four ranges give the results of kv", async (t) => {
  const { q, orders, move } = await setUp(t);
  await Promise.all(KEYS.map((key) => q.kv.put(key, key)));
  await move("d", "k");
  await move("p", "~");
  const same = async (use: (store: Keyspace) => Promise<unknown>) =>
    assert.deepEqual(
      JSON.parse(JSON.stringify(await use(orders), withoutRevisions)),
      JSON.parse(JSON.stringify(await use(q.kv as never), withoutRevisions)),
      String(use),
    );
  for (const range of [ALL, { from: "c", end: "p" }, { from: "e", end: "c" }, { key: "d" }, { prefix: "k" }]) {
    await same((store) => store.count(range));
    for (const descending of [false, true]) {
      for (const options of [
        {},
        { limit: 3 },
        { limit: 11 },
        { limit: 13, keysOnly: true },
        { after: "k", limit: 7 },
      ]) {
        await same((store) => store.range(range, { ...options, descending }));
        await same((store) => keysOf(store.scan(range, { ...options, descending })));
        const reads = [false, true].map((countOnly) => operation.range(range, { ...options, descending, countOnly }));
        await same((store) =>
          store
            .transaction()
            .do(...reads)
            .commit(),
        );
      }
    }
  }
  for (const last of ["y", "z"]) {
    await same((store) =>
      store
        .transaction()
        .when(compare.present("a"), compare.value({ from: "b", end: "z" }, "<", last))
        .do(
          operation.put("a", "then"),
          operation.increment("q1"),
          operation.deleteRange({ from: "j", end: "l" }, { previous: true }),
        )
        .otherwise(operation.append("a", "else"), operation.compareAndSet("e", "e", "f"), operation.get("e"))
        .commit(),
    );
  }
  await same((store) => store.transaction().when(compare.absent("a"), compare.absent("e")).commit());
  // A false condition counts, not an operation that another group would refuse.
  for (const [condition, text] of [
    ["a", "x"],
    ["x", "a"],
  ] as const)
    await same((store) => store.transaction().when(compare.absent(condition)).do(operation.increment(text)).commit());
  const refused = orders
    .transaction()
    .do(operation.put("a", "lost"), operation.increment("x"))
    .otherwise(operation.put("a", "lost"))
    .commit();
  await assert.rejects(refused, { refusal: "NOT_A_NUMBER", message: /^The key "x" does/ });
  await same((store) => store.range(ALL));
  await same((store) => store.deleteRange({ from: "n", end: "s" }, { previous: true }));
  for (const limit of [3, 9, 8]) await same((store) => store.deleteRange(ALL, { limit, previous: true }));
  await same((store) => store.count(ALL));
});

function withoutRevisions(name: string, value: unknown) {
  return /revision$/i.test(name) ? undefined : value;
}

test("scans in both directions miss and repeat nothing while slices move there and back", async (t) => {
  const { cluster, home, away, move, orders } = await setUp(t);
  let isMoving = true;
  const scanning = [false, true].map(async (descending) => {
    const keyspace = cluster.connect().keyspace(NAME);
    let scans = 0;
    for (; isMoving; scans++)
      assert.equal(await keysOf(keyspace.scan(ALL, { descending })), (descending ? KEYS.toReversed() : KEYS).join(""));
    assert.ok(scans > 3);
  });
  const before = await orders.range(ALL);
  for (const to of [away, home])
    for (let index = 0; index < 24; index += 3) await move(KEYS[index]!, KEYS[index + 3]!, to);
  isMoving = false;
  await Promise.all(scanning);
  assert.deepEqual(await orders.range(ALL), before);
});

test("live, resumed and following watches report each change once and in order, across moves and a crash", async (t) => {
  const { cluster, orders, home, away, move } = await setUp(t);
  const reader = cluster.connect();
  const watch = reader.keyspace(NAME).watch(ALL);
  const cursor = await watch.started();
  const [live, oneKey] = [collect(watch), reader.keyspace(NAME).watch({ key: "e" })];
  await oneKey.started();
  const liveKey = collect(oneKey);
  const map = await reader.keyspace(NAME).follow("");
  const written: string[] = [];
  let isMoving = true;
  const writing = ["b", "e", "h", "y"].map(async (key) => {
    for (let number = 0; isMoving; number++) {
      await orders.put(key, `${number}`);
      written.push(`${key}=${number}`);
    }
  });
  for (const [from, end, to] of [
    ["a", "f", away],
    ["f", "k", away],
    ["d", "i", home],
    ["e", "h", away],
    ["a", "d", home],
  ] as const) {
    await move(from, end, to);
    await cluster.world.sleep(10);
    if (from === "d") await cluster.node(2).restart();
  }
  isMoving = false;
  await Promise.all(writing);
  const resumed = collect(reader.keyspace(NAME).watch(ALL, { cursor }));
  await cluster.world.sleep(3000);
  const byKey = (changes: string[]) => changes.toSorted((one, other) => one[0]!.localeCompare(other[0]!));
  assert.deepEqual(byKey(live.seen), byKey(written));
  assert.deepEqual(byKey(resumed.seen), byKey(written));
  assert.deepEqual(
    liveKey.seen,
    written.filter(([key]) => key === "e"),
  );
  assert.deepEqual([...map.values()], (await orders.range(ALL)).entries);
  assert.equal(watch.cursor.split(",").length - 1, 5, "adjacent marks of one group are joined");
  const later = collect(reader.keyspace(NAME).watch(ALL, { cursor: watch.cursor }));
  await orders.delete("e");
  await cluster.world.until(() => later.seen.length > 0);
  assert.deepEqual(later.seen, ["e=command"]);
  await reader.close();
  await Promise.all([live.done, liveKey.done, resumed.done, later.done]);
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

test("atomic joins keyspaces, and transact sees no phantom in a range over two groups", async (t) => {
  const { cluster, q, orders, move } = await setUp(t);
  await move("m", "~");
  const inbox = q.tenants("mail").at("ann");
  const once = () =>
    q
      .atomic()
      .when(orders, compare.absent("n1"))
      .do(orders, operation.put("n1", ""))
      .do(inbox, operation.increment("n"))
      .commit();
  assert.deepEqual(
    [(await once()).succeeded, (await once()).succeeded, (await inbox.get("n"))!.text],
    [true, false, "1"],
  );
  // Each adds a key only while the range has fewer than 29.
  await Promise.all(
    ["a1", "x1", "b1", "y1"].map((key) => {
      const client = cluster.connect();
      return client.transact(async (tx) => {
        const view = tx.in(client.keyspace(NAME));
        if ((await view.count(ALL)).count < 29) view.put(key, "");
      });
    }),
  );
  assert.deepEqual(await orders.count(ALL), { count: 29 });
  const read = await q.transact(async (tx) => {
    const page = await tx.in(orders).range({ from: "k" }, { limit: 3 });
    return [await keysOf(page.entries), page.next, (await tx.in(orders).get("z"))!.text];
  });
  assert.deepEqual(read, ["klm", "m", "z"]);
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
