import assert from "node:assert/strict";
import { test } from "node:test";
import { QuorateError } from "@quorate/base";
import { compare, kv, KvError, operation } from "@quorate/kv";
import { bytes, LogOfOne } from "../log-of-one.ts";

function refuses(refusal: string, code: string): (error: unknown) => boolean {
  return (error) =>
    error instanceof KvError && error.refusal === refusal && error.code === code && error.outcome === "not-applied";
}

test("a read at a revision that the replica has not applied is refused as too stale", async () => {
  const store = kv(new LogOfOne().caller());
  await assert.rejects(
    store.get("a", { atRevision: 9 }),
    (error) => error instanceof QuorateError && error.code === "TOO_STALE",
  );
});

test("a refusal is thrown as an error that names it, what it is about, and the bound", async () => {
  const store = kv(new LogOfOne({ valueBytesMax: 3 }).caller());
  await assert.rejects(store.put("a", "1234"), (error) => {
    assert.ok(error instanceof KvError);
    assert.deepEqual(error.detail, { refusal: "TOO_LARGE", subject: "a", size: 4, limit: 3 });
    return refuses("TOO_LARGE", "TOO_LARGE")(error);
  });
  await store.put("a", "x");
  await assert.rejects(store.increment("a"), refuses("NOT_A_NUMBER", "BAD_COMMAND"));
  await store.compact(2);
  await store.put("a", "y");
  await assert.rejects(store.get("a", { atRevision: 1 }), refuses("COMPACTED", "COMPACTED"));
});

test("a key with half a surrogate pair is refused before it is sent", async () => {
  const log = new LogOfOne();
  await assert.rejects(
    kv(log.caller()).put("\ud800", "x"),
    (error) => error instanceof QuorateError && error.code === "BAD_OPTION",
  );
  assert.equal(log.revision, 1);
});

test("a write can be fenced by a lock of the same log", async () => {
  const log = new LogOfOne();
  const store = kv(log.caller());
  log.heldLocks.set("leader", 17);
  const fenced = (token: number) =>
    store
      .transaction()
      .when(compare.lockHeld("leader", token))
      .do(operation.put("a", String(token)))
      .commit();
  assert.equal((await fenced(16)).succeeded, false);
  assert.equal((await fenced(17)).succeeded, true);
  assert.equal((await store.get("a"))?.text, "17");
});

test("the status tells sizes and how far the history reaches", async () => {
  const store = kv(new LogOfOne({ historyRevisionsMax: 2 }).caller());
  for (const key of ["a", "b", "c"]) await store.put(key, "x");
  const { revision, keys, lastRevision, compactedTo, historyRevisions } = await store.status();
  assert.deepEqual([revision, keys, lastRevision, compactedTo, historyRevisions], [4, 3, 4, 2, 2]);
  assert.deepEqual((await store.get("a"))?.value, bytes("x"));
});

test("a transaction that only reads is a read, and what does not fit one answer is read at its revision", async () => {
  const log = new LogOfOne({ valueBytesMax: 1000, pageBytesMax: 2000 });
  const caller = log.caller();
  const store = kv(caller);
  for (let index = 0; index < 9; index++) await store.put(`big/${index}`, `${index}`.repeat(800));
  const revision = log.revision;
  let reads = 0;
  const told = kv({
    ...caller,
    call: () => Promise.reject(new Error("this must not go through the log")),
    read: async (...asked) => {
      const reply = await caller.read(...asked);
      // Write after the first reply. The remaining parts of the read must not see this write.
      if (reads++ === 0) log.put("big/8", "changed");
      return reply;
    },
  });
  const gets = Array.from({ length: 9 }, (_, index) => operation.get(`big/${index}`));
  const result = await told
    .transaction()
    .when(compare.present("big/0"))
    .do(...gets)
    .commit();
  assert.deepEqual([result.succeeded, result.revision, reads], [true, revision, 8]);
  const values = result.results.map((each) => (each.kind === "range" ? each.entries[0]?.text : ""));
  assert.deepEqual(
    values,
    gets.map((_, index) => `${index}`.repeat(800)),
  );
  const otherwise = await told
    .transaction()
    .when(compare.absent("big/0"))
    .do(...gets)
    .otherwise(gets[0]!)
    .commit();
  assert.deepEqual([otherwise.succeeded, otherwise.results.length], [false, 1]);
});

test("whoever puts an ephemeral key is told when its session ends, and the key with it", async () => {
  const log = new LogOfOne();
  const store = kv(log.caller());
  const bound = await store.put("a", "1", { ephemeral: true });
  const free = await store.put("b", "1");
  assert.ok(!("sessionEnded" in free));
  assert.equal(bound.sessionEnded?.aborted, false);
  log.endSession(1);
  assert.equal(bound.sessionEnded.aborted, true);
  assert.equal(await store.get("a"), null);
});

test("touch and compareAndSet also return the end of the session, if they make a key ephemeral", async () => {
  const store = kv(new LogOfOne().caller());
  await store.put("a", "1");
  for (const ephemeral of [true, false]) {
    assert.equal("sessionEnded" in (await store.touch("a", { ephemeral })), ephemeral);
    assert.equal("sessionEnded" in (await store.compareAndSet("a", "1", "1", { ephemeral })), ephemeral);
  }
});

test("a range must be an object with a key, a prefix or a start", async () => {
  const store = kv(new LogOfOne().caller());
  for (const range of [null, "a", [], {}])
    await assert.rejects(store.range(range), { code: "BAD_OPTION", message: /a range/ });
});

test("an error quotes the key whose value is too large, but not a key that is too large itself", async () => {
  const store = kv(new LogOfOne({ keyBytesMax: 3, valueBytesMax: 3 }).caller());
  await assert.rejects(store.put("a", "1234"), /The key "a" has 4 bytes/);
  await assert.rejects(store.put("abcd", ""), /The key has 4 bytes/);
});

/** Has the keys a to e in pages of two. After each of the first reads, a rival writes, and the history drops its revision. */
function storeWithRival(disturbedReads: number) {
  const log = new LogOfOne({ pageKeysMax: 2, countKeysMax: 2, historyRevisionsMax: 1, pageBytesMax: 1_000 });
  for (const key of "abcde") log.put(key, "old".repeat(100));
  const caller = log.caller();
  const read: typeof caller.read = async (...asked) => {
    const reply = await caller.read(...asked);
    if (disturbedReads-- > 0) for (const key of ["a0", "e", "e"]) log.put(key, "new");
    return reply;
  };
  return { log, store: kv({ ...caller, read }) };
}

async function keysOf(entries: AsyncIterable<{ key: string }>): Promise<string> {
  let keys = "";
  for await (const { key } of entries) keys += key;
  return keys;
}

test("a scan that allows mixed revisions goes on after its last key, up to its limit", async () => {
  const scan = (options = {}) =>
    keysOf(storeWithRival(Infinity).store.scan({ prefix: "" }, { ...options, allowMixedRevisions: true }));
  assert.equal(await scan(), "abcde");
  assert.equal(await scan({ limit: 3 }), "abc");
  assert.equal(await scan({ descending: true }), "edcba0a");
});

test("a count whose revision the history drops begins again, and is that of one revision", async () => {
  const { log, store } = storeWithRival(3);
  assert.deepEqual(await store.count({ prefix: "" }), { count: 6, revision: log.revision });
});

test("a scan or a count fails if the history never lasts until its watch has started", async () => {
  const { store } = storeWithRival(Infinity);
  await assert.rejects(keysOf(store.scan({ prefix: "" })), refuses("COMPACTED", "COMPACTED"));
  await assert.rejects(store.count({ prefix: "" }), refuses("COMPACTED", "COMPACTED"));
});

test("a transaction that only reads begins again if the history drops its revision", async () => {
  const { log, store } = storeWithRival(1);
  const gets = ["a", "b", "c", "d", "e"].map((key) => operation.get(key));
  const { revision, results } = await store
    .transaction()
    .do(...gets)
    .commit();
  const last = results.at(-1)!;
  assert.deepEqual([revision, last.kind === "range" && last.entries[0]!.text], [log.revision, "new"]);
});

test("a scan or a count at a revision that its caller has named fails if the history drops it", async () => {
  const [one, other] = [storeWithRival(1), storeWithRival(1)];
  const at = { atRevision: one.log.revision };
  await assert.rejects(keysOf(one.store.scan({ prefix: "" }, at)), refuses("COMPACTED", "COMPACTED"));
  await assert.rejects(other.store.count({ prefix: "" }, at), refuses("COMPACTED", "COMPACTED"));
});
