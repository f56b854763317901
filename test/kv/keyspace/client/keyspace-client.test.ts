import assert from "node:assert/strict";
import { test } from "node:test";
import { QuorateError } from "@quorate/base";
import { compare, keyspaceClient, KV_LIMITS, operation, tenantsClient } from "@quorate/kv";
import { PARTS_MAX } from "@quorate/keyed";
import { fourGroups, Groups, keysOf } from "./groups.ts";

const ALL = { prefix: "" };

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
    const error = new QuorateError("DEADLINE", "too slow", { outcome });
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

test("the clients of the 256 latest keyspaces are reused, and no more are kept", () => {
  const groups = new Groups();
  const tenants = tenantsClient(groups, "mail");
  for (let tenant = 1; tenant < 256; tenant++) tenants.at(String(tenant));
  assert.equal(keyspaceClient(groups, "orders"), groups.keyspace);
  tenants.at("one more");
  assert.notEqual(keyspaceClient(groups, "orders"), groups.keyspace);
});
