import assert from "node:assert/strict";
import { test } from "node:test";
import { QuorateError } from "@quorate/base";
import { compare, keyspaceClient, KV_LIMITS, operation, tenantsClient } from "@quorate/kv";
import { PARTS_MAX } from "@quorate/machine";
import { fourGroups, Groups, keysOf, toArray, turn } from "./groups.ts";

const ALL = { prefix: "" };

test("results name a key as the caller did, without its routing prefix", async () => {
  const { keyspace } = fourGroups();
  assert.equal((await keyspace.put("new", "1", { previous: true })).previous, null);
  assert.equal((await keyspace.put("a", "1", { previous: true })).previous.key, "a");
  assert.equal((await keyspace.compareAndSet("c", null, "2")).found.key, "c");
  assert.equal((await keyspace.get("g")).key, "g");
  assert.equal(await keyspace.get("f"), null);
});

test("a delete says whether the key existed", async () => {
  const { keyspace } = fourGroups();
  const { deleted, previous } = await keyspace.delete("d", { previous: true });
  assert.deepEqual([deleted, previous.key, previous.text], [true, "d", "D"]);
  assert.equal((await keyspace.delete("d")).deleted, false);
});

for (const [range, options, keys, next] of [
  [ALL, {}, "abcdegh", ""],
  [ALL, { limit: 1 }, "a", "a"],
  [ALL, { limit: 2 }, "ab", "b"],
  [ALL, { limit: 3 }, "abc", "c"],
  [ALL, { limit: 5 }, "abcde", "e"],
  [ALL, { limit: 6 }, "abcdeg", "g"],
  [ALL, { limit: 7 }, "abcdegh", ""],
  [{ from: "a", end: "g" }, { limit: 5 }, "abcde", ""],
  [ALL, { descending: true }, "hgedcba", ""],
  [ALL, { descending: true, limit: 3 }, "hge", "e"],
  [ALL, { descending: true, limit: 6 }, "hgedcb", "b"],
  [{ from: "d", end: "d" }, {}, "", ""],
] as const)
  test(`a page of ${JSON.stringify([range, options])} has the keys "${keys}", and a cursor only if more follow`, async () => {
    const page = await fourGroups().keyspace.range(range, options);
    assert.deepEqual([keysOf(page.entries), page.next], [keys, next]);
  });

test("a page ends where a group has cut its answer", async () => {
  const page = await fourGroups({ pageKeysMax: 2 }).keyspace.range(ALL);
  assert.deepEqual([keysOf(page.entries), page.next], ["abcd", "d"]);
});

test("a page takes no further group once it has pageBytesMax", async () => {
  for (const [missingBytes, keys] of [
    [0, "a"],
    [1, "ac"],
  ]) {
    const groups = new Groups(["c"]);
    groups.put("a", "x".repeat(KV_LIMITS.pageBytesMax - "a".length - missingBytes));
    groups.put("c", "");
    assert.equal(keysOf((await groups.keyspace.range(ALL)).entries), keys);
  }
});

for (const [range, limit, deleted, more, requests] of [
  [ALL, 1, "a", true, ["call 2"]],
  [ALL, 2, "ab", true, ["call 2", "read 3"]],
  [ALL, 3, "abc", true, ["call 2", "call 3"]],
  [{ from: "c", end: "g" }, 3, "cde", false, ["call 3", "read 4"]],
  [{ from: "d" }, 9, "degh", false, ["call 3", "call 4", "call 5"]],
  [{ from: "b", end: "h" }, 0, "bcdeg", false, ["commit"]],
  [{ from: "c", end: "e" }, 0, "cd", false, ["call 3"]],
] as const)
  test(`deleteRange of ${JSON.stringify(range)} with limit ${limit} deletes "${deleted}", and asks only the groups it needs`, async () => {
    const groups = fourGroups();
    const result = await groups.keyspace.deleteRange(range, { limit, previous: true });
    assert.deepEqual([result.count, keysOf(result.previous), result.more], [deleted.length, deleted, more]);
    assert.deepEqual(groups.requests, requests);
    const left = "abcdegh".replaceAll(new RegExp(`[${deleted}]`, "g"), "");
    assert.equal(keysOf(await toArray(groups.keyspace.scan(ALL))), left);
  });

test("a deleteRange that fails in a later group says how many keys it has deleted", async () => {
  const deleteFailing = (failing, error) => {
    const groups = fourGroups();
    groups.onRequest = (request) => {
      if (request === failing) throw error;
    };
    return groups.keyspace.deleteRange(ALL, { limit: 9 });
  };
  for (const [outcome, overall] of [
    ["not-applied", "applied"],
    ["unknown", "unknown"],
  ]) {
    const error = new QuorateError("DEADLINE", outcome, "too slow");
    await assert.rejects(deleteFailing("call 3", error), { code: "DEADLINE", outcome: overall, detail: { count: 2 } });
    await assert.rejects(deleteFailing("call 2", error), (thrown) => thrown === error);
  }
  const foreign = new TypeError("a bug");
  await assert.rejects(deleteFailing("call 3", foreign), (thrown) => thrown === foreign);
});

test("a transaction is a query, a command or a commit over groups, whichever is the least that it needs", async () => {
  for (const [operations, requests] of [
    [[operation.get("c"), operation.get("d")], ["read 3"]],
    [[operation.get("c"), operation.get("d"), operation.put("e", "1")], ["call 3"]],
    [[operation.get("c"), operation.get("d"), operation.get("g")], ["commit"]],
  ]) {
    const groups = fourGroups();
    const { succeeded, results } = await groups.keyspace
      .transaction()
      .when(compare.present("e"))
      .do(...operations)
      .commit();
    assert.deepEqual([succeeded, keysOf(results[0].entries), keysOf(results[1].entries)], [true, "c", "d"]);
    assert.deepEqual(groups.requests, requests);
  }
});

test("reads of a transaction that do not fit into one answer are repeated as a command", async () => {
  const groups = fourGroups({ pageBytesMax: 150 });
  const { results } = await groups.keyspace.transaction().do(operation.get("c"), operation.get("d")).commit();
  assert.deepEqual(
    results.map(({ entries }) => keysOf(entries)),
    ["c", "d"],
  );
  assert.deepEqual(groups.requests, ["read 3", "call 3"]);
});

test("a transaction has at most PARTS_MAX conditions and operations", async () => {
  const commit = (parts) =>
    new Groups().keyspace
      .transaction()
      .when(compare.absent("a"))
      .otherwise(...Array(parts - 1).fill(operation.get("a")))
      .commit();
  assert.equal((await commit(PARTS_MAX)).succeeded, true);
  await assert.rejects(commit(PARTS_MAX + 1), { refusal: "TOO_MANY" });
});

test("a followed map takes a prefix or a range, and shows the changes in all of its groups", async () => {
  const groups = fourGroups({ pageKeysMax: 2 });
  const maps = [await groups.keyspace.follow(""), await groups.keyspace.follow({ from: "b", end: "e" })];
  groups.put("c", "new");
  await groups.keyspace.delete("b");
  await turn();
  assert.deepEqual(
    maps.map((map) => [...map.values()].map(({ text }) => text).join()),
    ["A,new,D,E,G,H", "new,D"],
  );
  for (const map of maps) await map.close();
});

test("the clients of the 256 latest keyspaces are reused, and no more are kept", () => {
  const groups = new Groups();
  const tenants = tenantsClient(groups, "mail");
  for (let tenant = 1; tenant < 256; tenant++) tenants.at(String(tenant));
  assert.equal(keyspaceClient(groups, "orders"), groups.keyspace);
  tenants.at("one more");
  assert.notEqual(keyspaceClient(groups, "orders"), groups.keyspace);
});
