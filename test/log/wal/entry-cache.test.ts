import assert from "node:assert/strict";
import { test } from "node:test";
import { ENTRY_OVERHEAD_BYTES } from "@quorate/paxos";
import { EntryCache } from "../../../packages/log/src/wal/entry-cache.ts";

test("the cache keeps exactly the latest entries that fit with their overhead, however many have passed through it", () => {
  const cache = new EntryCache(3 * (ENTRY_OVERHEAD_BYTES + 10));
  const all = [];
  for (let count = 1; count <= 2_500; count++) {
    all.push({ payloadBytes: 10, entry: "cached" });
    cache.add(all.at(-1));
    if (count > 3) assert.ok(all.at(-4).entry === null && all.at(-3).entry !== null, `after ${count} entries`);
  }
});
