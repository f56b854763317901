import assert from "node:assert/strict";
import { test } from "node:test";
import { concatenate, encodeCbor } from "@quorate/base";
import { keyspaceMachine } from "@quorate/kv";
import { listOf } from "../../../net/fuzz/bloat.ts";

const KEY = "0000/table.lists/main/record/a";
const LIST = listOf(new Uint8Array(0));

function putUnder(logVersion: number, key: string, value: Uint8Array): unknown {
  const context = { logVersion, resultBytesMax: 4 << 20, holdsLock: () => false, sessionLives: () => false };
  const at = { revision: 2, logTimeMs: 1, session: 0, version: 1 };
  return keyspaceMachine().create(context).apply({ kind: "put", key, value, flags: 0, ttlMs: 0 }, at).kind;
}

test("from log version 11 on, a table refuses a record with too many values, whoever writes it", () => {
  for (const record of [LIST, concatenate([encodeCbor("a migration"), LIST])]) {
    assert.throws(() => putUnder(11, KEY, record), /TOO_MANY.*values in a record/u);
    assert.equal(putUnder(10, KEY, record), "put");
  }
  assert.equal(putUnder(11, "0000/files/main/a", LIST), "put", "other keyspaces decode no values");
});
