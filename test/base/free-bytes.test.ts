import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeTuple, encodeTupleInParts, freeBytes } from "@quorate/base";

const large = (fill: number): Uint8Array => new Uint8Array(10_000).fill(fill);

test("only a large array that fills its buffer is freed, and freeing it again does nothing", () => {
  for (const { what, bytes, isFreed } of [
    { what: "whole", bytes: large(1), isFreed: true },
    { what: "a part", bytes: large(1).subarray(1), isFreed: false },
    { what: "small", bytes: new Uint8Array(100), isFreed: false },
    { what: "shared", bytes: new Uint8Array(new SharedArrayBuffer(10_000)), isFreed: false },
  ]) {
    freeBytes(bytes);
    freeBytes(bytes);
    assert.equal(bytes.length === 0, isFreed, what);
  }
});

test("a tuple in parts has the same bytes as a whole one", () => {
  for (const value of [large(1), [large(1), large(2)], [1, [large(3), "text", Uint8Array.of(7)], large(4), null]]) {
    const parts = encodeTupleInParts(value);
    const target = new Uint8Array(3 + parts.length);
    parts.copyTo(target, 3);
    assert.deepEqual(target.subarray(3), encodeTuple(value));
  }
});

test("freed bytes cannot be encoded as empty ones", () => {
  const bytes = large(1);
  const parts = encodeTupleInParts([bytes]);
  freeBytes(bytes);
  assert.throws(() => parts.copyTo(new Uint8Array(parts.length), 0), /detached/);
  assert.throws(() => encodeTupleInParts([bytes]), /detached/);
  assert.throws(() => encodeTuple([bytes]), /detached/);
});
