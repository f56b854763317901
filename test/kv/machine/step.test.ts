import assert from "node:assert/strict";
import { test } from "node:test";
import { kv, operation } from "@quorate/kv";
import { LogOfOne } from "../log-of-one.ts";

test("a store takes exactly storeBytesMax", () => {
  const log = new LogOfOne({ storeBytesMax: 135 });
  assert.deepEqual([log.put("a", "123456").code, log.put("a", "12345").kind], ["STORE_FULL", "put"]);
});

test("a key that a command changes twice counts once against changesMax, and once in the history", async () => {
  const log = new LogOfOne({ changesMax: 2 });
  const commit = (keys) =>
    kv(log.caller())
      .transaction()
      .do(...Array.from(keys, (key) => operation.increment(key)))
      .commit();
  await commit("abab");
  assert.equal(log.query({ kind: "status" }).historyBytes, 2 * 131);
  await assert.rejects(commit("abc"), { refusal: "TOO_MANY" });
});

test("each command may have results of exactly resultBytesMax", () => {
  const log = new LogOfOne();
  const increment = () => log.apply({ kind: "increment", key: "n", by: 1 });
  log.resultBytesMax = 1;
  log.resultBytesMax = increment().size;
  assert.deepEqual([increment().value, increment().value], [1, 2]);
});
