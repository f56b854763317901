import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeStates, encodeStates, listParts } from "../../../../packages/kv/src/keyspace/machine/state-lists.ts";

test("a list of another format, or with bytes behind its last key, is refused", () => {
  const list = encodeStates([], 7);
  assert.deepEqual(decodeStates(list), { states: [], logTimeMs: 7 });
  assert.throws(() => decodeStates(list.with(0, 2)), /unknown format 2/);
  assert.throws(() => decodeStates(Uint8Array.of(...list, 0)), /bytes follow/);
});

test("an audit releases its store when it ends, or is abandoned before its first part", () => {
  for (const end of ["next", "return"]) {
    let releases = 0;
    listParts([].values(), () => releases++)[end]();
    assert.equal(releases, 1, end);
  }
});
