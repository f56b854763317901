/** Pins what a new version of cbor-x could change. The expected values are those of release 0.8.0. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeCbor, encodeCbor } from "@quorate/base";

const decode = (hex: string) => decodeCbor(Buffer.from(hex, "hex"));

test("bigints, sets, dates, typed arrays and texts keep their bytes", () => {
  for (const [value, hex] of [
    [2n ** 64n - 1n, "1bffffffffffffffff"],
    [2n ** 64n, `c24901${"00".repeat(8)}`],
    [0xabn << 320n, `c25829ab${"00".repeat(40)}`],
    [-(0xabcn << 320n), `c3582a0abb${"ff".repeat(40)}`],
    [new Set([1, "a"]), "d9010282016161"],
    [new Date(1), "d907d101"],
    [Uint16Array.of(1, 2), "d8454401000200"],
    ["😀\uFFFD", "67f09f9880efbfbd"],
  ] as const) {
    assert.equal(Buffer.from(encodeCbor(value)).toString("hex"), hex);
    assert.deepEqual(decode(hex), value);
  }
});

test("values whose bytes depend on the version of cbor-x are refused", () => {
  for (const value of ["\uD83D", { "\uDE00": 1 }, new Set(["a\uD83D"])])
    assert.throws(() => encodeCbor(value), /half a surrogate pair/u);
  for (const value of [new Error("a"), /a/u]) assert.throws(() => encodeCbor(value), /an instance of/u);
});

test("the tag of a bigint or a set decodes as in stored logs, if its content has another type", () => {
  const markedText = `785a${"efbbbf".repeat(30)}`;
  for (const [hex, value] of [
    ["c205", 0n],
    ["c36161", -1n],
    [`c2a26a${Buffer.from("byteLength").toString("hex")}01613007`, 7n],
    ["d90102626162", new Set(["a", "b"])],
    ["d90102420102", new Set([1, 2])],
    ["db0000000000000102f6", new Set()],
    [`83c205${markedText}c305`, [0n, "\uFEFF".repeat(30), -1n]],
  ] as const)
    assert.deepEqual(decode(hex), value, hex);
  for (const hex of ["c2f6", "d9010205", "d84505", "d907d3820205"])
    assert.throws(() => decode(hex), /^TypeError: Cannot decode a value/u, hex);
});
