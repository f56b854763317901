import assert from "node:assert/strict";
import { test } from "node:test";
import { keyspaceCodecs } from "@quorate/kv";
import { put } from "../group.ts";

const range = (kind, from, end = "") => ({
  kind: "range",
  range: { kind, from, end },
  after: "",
  limit: 0,
  flags: 0,
  atRevision: 0,
});
const page = (from, end) => ({ kind: "page", from, end, limit: 0, flags: 0 });

for (const [what, codec, message, refusal] of [
  ["a routing key of 1,400 characters", "command", put("k".repeat(1400), ""), null],
  ["a routing key of 1,401 characters", "command", put("k".repeat(1401), ""), /at most 1400/],
  ["a longer row of the meta table", "command", put("!".repeat(1401), ""), null],
  ["a page", "query", page("a", "b"), null],
  ["an empty page", "query", page("a", "a"), /is empty/],
  ["a reversed page", "query", page("b", "a"), /is empty/],
  ["a status query", "query", { kind: "status" }, /no status/],
  ["a read of a key", "query", { kind: "get", key: "a", atRevision: 0 }, null],
  ["a prefix", "query", range("prefix", "a"), null],
  ["the highest key", "query", range("key", "\uffff"), null],
  ["a prefix that no key follows", "query", range("prefix", "\uffff"), /without an end/],
  ["a span without an end", "query", range("span", "a"), /without an end/],
] as const)
  test(`the codec ${refusal === null ? "accepts" : "refuses"} ${what}`, () => {
    const decode = () => keyspaceCodecs[codec].decode(keyspaceCodecs[codec].encode(message));
    if (refusal === null) assert.deepEqual(decode(), message);
    else assert.throws(decode, refusal);
  });
