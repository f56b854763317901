import assert from "node:assert/strict";
import { test } from "node:test";
import { cborWithMaps, decodeCbor, encodeCbor, encodePreparedAsView, encodeWithMaps } from "@quorate/base";
import { encode } from "cbor-x";
import { adopt } from "../../../packages/machine/src/state/adopt.ts";

const VALUES = [null, 7, ...[10, 100, 1_000, 100_000].map((length) => "x".repeat(length))];
const messages = cborWithMaps((value) => value);

test("encoded bytes survive later values, and so do those that the application has made with cbor-x", () => {
  for (const encodeValue of [encodeCbor, encodeWithMaps, messages.encode, encode]) {
    const encoded = VALUES.map((value) => encodeValue(value));
    for (const length of [1, 100, 200_000]) messages.encode("y".repeat(length));
    assert.deepEqual(encoded.map(decodeCbor), VALUES);
  }
});

test("a caller may change or transfer what encodeCbor returns", () => {
  for (const value of VALUES) {
    const bytes = encodeCbor(value).fill(0);
    assert.deepEqual([bytes.constructor, bytes.buffer.byteLength], [Uint8Array, bytes.length]);
    assert.equal(decodeCbor(encodeCbor(value)), value);
  }
});

test("large values are encoded in one buffer, and not each in a new one", () => {
  const large = new Uint8Array(100_000);
  encodeCbor(large);
  const before = encodePreparedAsView(0);
  for (let count = 0; count < 10; count++) encodeCbor(large);
  const after = encodePreparedAsView(0);
  assert.ok(after.buffer === before.buffer && after.byteOffset === before.byteOffset + 1);
});

test("a part of a state has the same bytes as its unsealed twin", () => {
  const value = { list: [-0, Number.NaN, new Date(5)], map: new Map([["key", { zero: -0 }]]) };
  assert.deepEqual(encodeCbor(adopt(value)), encodeCbor(value));
});
