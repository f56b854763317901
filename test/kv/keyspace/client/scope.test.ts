import assert from "node:assert/strict";
import { test } from "node:test";
import { KV_LIMITS, refusalError } from "@quorate/kv";
import { toReason } from "../../../../packages/kv/src/keyspace/machine/refusal-reason.ts";
import { fourGroups, Groups, PREFIX } from "./groups.ts";

test("a key may be as long as in kv, although its routing key is longer", async () => {
  const { keyspace } = new Groups();
  await keyspace.put("k".repeat(KV_LIMITS.keyBytesMax), "");
  await assert.rejects(keyspace.put("k".repeat(KV_LIMITS.keyBytesMax + 1), ""), { refusal: "TOO_LARGE" });
});

test("a refusal names the caller's key, whether a command or a part of a transaction was refused", async () => {
  const detail = { refusal: "NOT_A_NUMBER", subject: "a", size: 0, limit: 0 };
  await assert.rejects(fourGroups().keyspace.increment("a"), { name: "KvError", detail });
  const reason = toReason({ code: "TOO_LARGE", subject: `${PREFIX}a`, size: 5, limit: 4 });
  const errorFor = (text) => refusalError({ detail: { reason: text }, reason: null });
  assert.deepEqual(errorFor(reason).detail, { refusal: "TOO_LARGE", subject: "a", size: 5, limit: 4 });
  assert.equal(errorFor("some other reason").code, "REFUSED");
});
