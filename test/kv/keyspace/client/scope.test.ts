import assert from "node:assert/strict";
import { test } from "node:test";
import { compare, KV_LIMITS, operation, refusalError } from "@quorate/kv";
import { toReason } from "../../../../packages/kv/src/keyspace/machine/refusal-reason.ts";
import { fourGroups, Groups, keysOf, PREFIX, toArray } from "./groups.ts";

for (const [after, descending, keys] of [
  ["a", false, "cde"],
  ["c", false, "de"],
  ["d", false, "e"],
  ["g", false, ""],
  ["h", true, "edc"],
  ["e", true, "dc"],
  ["a", true, ""],
])
  test(`${descending ? "down" : "up"} from the cursor "${after}", the range c to f has the keys "${keys}"`, async () => {
    const { keyspace } = fourGroups();
    const range = { from: "c", end: "f" };
    assert.equal(keysOf(await toArray(keyspace.scan(range, { after, descending }))), keys);
    const { results } = await keyspace.transaction().do(operation.range(range, { after, descending })).commit();
    assert.equal(keysOf(results[0].entries), keys);
  });

test("a key that is absent counts as version 0 in a condition, unlike an empty range", async () => {
  const { keyspace } = fourGroups();
  const holds = async (condition) => (await keyspace.transaction().when(condition).commit()).succeeded;
  assert.equal(await holds(compare.present("f")), false);
  assert.equal(await holds(compare.version({ prefix: "f" }, ">", 0)), true);
});

test("a key may be as long as in kv, although its routing key is longer", async () => {
  const { keyspace } = new Groups();
  await keyspace.put("k".repeat(KV_LIMITS.keyBytesMax), "");
  await assert.rejects(keyspace.put("k".repeat(KV_LIMITS.keyBytesMax + 1), ""), { refusal: "TOO_LARGE" });
});

test("a transaction refuses what cannot be cut at the bounds of groups", async () => {
  for (const [refused, message] of [
    [operation.deleteRange({ prefix: "a" }, { limit: 1 }), /a limit for deleteRange/],
    [operation.put("a", "", { ephemeral: true }), /ephemeral keys/],
    [operation.transaction([], []), /nested transactions/],
  ])
    await assert.rejects(new Groups().keyspace.transaction().do(refused).commit(), { code: "BAD_OPTION", message });
});

test("a refusal names the caller's key, whether a command or a part of a transaction was refused", async () => {
  const detail = { refusal: "NOT_A_NUMBER", subject: "a", size: 0, limit: 0 };
  await assert.rejects(fourGroups().keyspace.increment("a"), { name: "KvError", detail });
  const reason = toReason({ code: "TOO_LARGE", subject: `${PREFIX}a`, size: 5, limit: 4 });
  assert.deepEqual(refusalError(reason).detail, { refusal: "TOO_LARGE", subject: "a", size: 5, limit: 4 });
  assert.equal(refusalError("some other reason").code, "REFUSED");
});
