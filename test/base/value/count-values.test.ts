import assert from "node:assert/strict";
import { test } from "node:test";
import {
  concatenate,
  countStateValues,
  countValues,
  decodeCbor,
  decodeTuple,
  encodeCbor,
  encodeWithMaps,
  PersistentMap,
  UNCOUNTED_BYTES_MAX,
  VALUES_MAX,
} from "@quorate/base";

const hex = (text: string): Uint8Array => Uint8Array.from(Buffer.from(text.replaceAll(" ", ""), "hex"));
const repeat = (value: unknown, length: number): unknown[] => Array.from({ length }, () => value);

test("a value counts by the memory that it takes, not by its bytes", () => {
  for (const { value, count } of [
    { value: "long ".repeat(100_000), count: 1 },
    { value: [1, 0.5, null, 2n], count: 2 + 4 },
    { value: { id: 1, tags: [] }, count: 2 + 2 + 1 + 2 },
    { value: new Uint8Array(1_000_000).fill(0xa0), count: 8 },
    { value: new Float64Array(100_000), count: 8 },
    { value: [new Date(0), new Set([1]), new Map([["1000", 1]])], count: 2 + 8 + 9 + 10 },
    { value: { 1000: 0 }, count: 4 + 300 },
    { value: { 2030: 0 }, count: 4 },
    {
      value: PersistentMap.from<string, unknown>([
        ["a", 1],
        ["b", [{}]],
      ]),
      count: 8 + 1 + 5,
    },
  ])
    assert.equal(countValues(encodeWithMaps(value)), count);
});

test("a state counts only the largest entry of a PersistentMap, and a quarter for each primitive", () => {
  const map = PersistentMap.from(Array.from({ length: 100 }, (_, key) => [key, repeat({}, key)] as const));
  assert.equal(countStateValues(encodeWithMaps([map, repeat(0, 399)])), 2 + (8 + 2 + 198) + 2 + 100);
});

test("the count includes all that a decoder would create before it finds a flaw", () => {
  const list = encodeCbor(repeat([], 1_000));
  for (const { flaw, bytes } of [
    { flaw: "the end is missing", bytes: concatenate([hex("82"), list]) },
    { flaw: "an invalid byte follows", bytes: concatenate([hex("82"), list, hex("ff")]) },
    { flaw: "too many levels follow", bytes: concatenate([hex("82"), list, new Uint8Array(100_000).fill(0x81)]) },
    { flaw: "a map with a cut entry goes first", bytes: concatenate([hex("82 d907d2 43 00 7f 9a"), list]) },
    { flaw: "a map within a map goes first", bytes: concatenate([hex("82 d907d2 47 00 05 d907d2 41 ff"), list]) },
  ])
    assert.ok(countValues(bytes) > 2_000, flaw);
});

test("the densest messages that are too short to be counted are within the limit", () => {
  for (const value of [new Uint8Array(0), { 999: 0 }, { 1023: 0, 2558: 0 }, { 1023: 0, 2558: 0, 3333: 0 }]) {
    const bytes = encodeCbor(value);
    assert.ok(countValues(bytes) / bytes.length <= VALUES_MAX / UNCOUNTED_BYTES_MAX);
  }
});

test("stored data is decoded, however many values it has", () => {
  const bytes = concatenate([hex("9a 00100001"), new Uint8Array(0x100001)]);
  assert.ok(countValues(bytes) > VALUES_MAX);
  for (const decode of [decodeCbor, decodeTuple]) assert.equal((decode(bytes) as number[]).length, 0x100001);
});
