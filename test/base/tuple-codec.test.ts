import assert from "node:assert/strict";
import { test } from "node:test";
import { checkInt, checkTuple, decodeTuple, encodeTuple, SizeExceeded, tupleCodec } from "@quorate/base";
import { Decoder, Encoder } from "cbor-x";
import * as fc from "fast-check";

const text = fc.string({ unit: "grapheme", maxLength: 100 });
const { value: anyValue } = fc.letrec<{ value: unknown }>((tie) => ({
  value: fc.oneof(
    { maxDepth: 4 },
    fc.constantFrom(null, true, false),
    fc.integer(),
    fc.maxSafeInteger(),
    fc.double(),
    text,
    fc.string({ unit: "grapheme", minLength: 60, maxLength: 400 }),
    fc.uint8Array({ maxLength: 300 }),
    fc.array(tie("value"), { maxLength: 30 }),
  ),
}));

function hex(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString("hex");
}

test("every value comes back as it was, −0 and NaN included", async () => {
  await fc.assert(
    fc.property(anyValue, (value) => {
      assert.deepEqual(decodeTuple(encodeTuple(value)), value);
    }),
    { seed: 1, numRuns: 500 },
  );
  for (const value of [
    -0,
    NaN,
    Infinity,
    -Infinity,
    2 ** 53,
    -(2 ** 53),
    1e300,
    5e-324,
    Number.MAX_SAFE_INTEGER,
    Number.MIN_SAFE_INTEGER,
  ]) {
    assert.ok(Object.is(decodeTuple(encodeTuple(value)), value), String(value));
  }
});

test("the examples of RFC 8949, appendix A, that are spoken here", () => {
  const examples: readonly (readonly [value: unknown, bytes: string])[] = [
    [0, "00"],
    [23, "17"],
    [24, "1818"],
    [1000, "1903e8"],
    [1000000, "1a000f4240"],
    [1000000000000, "1b000000e8d4a51000"],
    [-1, "20"],
    [-100, "3863"],
    [-1000, "3903e7"],
    [1.1, "fb3ff199999999999a"],
    [1e300, "fb7e37e43c8800759c"],
    [false, "f4"],
    [true, "f5"],
    [null, "f6"],
    [Uint8Array.of(1, 2, 3, 4), "4401020304"],
    ["IETF", "6449455446"],
    ["\u00fc", "62c3bc"],
    ["\u6c34", "63e6b0b4"],
    ["\ud800\udd51", "64f0908591"],
    [[1, [2, 3], [4, 5]], "8301820203820405"],
  ];
  for (const [value, bytes] of examples) {
    assert.equal(hex(encodeTuple(value)), bytes);
    assert.deepEqual(decodeTuple(Buffer.from(bytes, "hex")), value);
  }
});

test("another implementation reads what is written here, and its plain values are read here", async () => {
  const theirs = new Encoder({ useRecords: false, mapsAsObjects: true, tagUint8Array: false });
  const reader = new Decoder({ useRecords: false, mapsAsObjects: true, int64AsNumber: true } as object);
  await fc.assert(
    fc.property(
      fc.array(fc.oneof(fc.integer(), fc.maxSafeInteger(), fc.boolean(), fc.constant(null), text, fc.array(fc.nat()))),
      (value) => {
        assert.deepEqual(reader.decode(encodeTuple(value)), value);
      },
    ),
    { seed: 2 },
  );
  await fc.assert(
    fc.property(fc.array(fc.oneof(fc.nat(), fc.boolean(), text, fc.array(fc.nat()))), (value) => {
      assert.deepEqual(decodeTuple(theirs.encode(value)), value);
    }),
    { seed: 3 },
  );
});

test("what decodes encodes to the same bytes: there is one encoding per value", async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ minLength: 1, maxLength: 12 }), (bytes) => {
      let value: unknown;
      try {
        value = decodeTuple(bytes);
      } catch (error) {
        assert.ok(error instanceof TypeError);
        return;
      }
      assert.equal(hex(encodeTuple(value)), hex(bytes));
    }),
    { seed: 5, numRuns: 5000 },
  );
});

test("other forms of the same value, tags, indefinite lengths and bad text are refused", () => {
  const refused: readonly (readonly [why: string, bytes: string])[] = [
    ["nothing", ""],
    ["two values", "0000"],
    ["1 in two bytes", "1801"],
    ["255 in three bytes", "1900ff"],
    ["65535 in five bytes", "1a0000ffff"],
    ["2^32 − 1 in nine bytes", "1b00000000ffffffff"],
    ["2^53", "1b0020000000000000"],
    ["−2^53", "3b001fffffffffffff"],
    ["an integer as a float", "fb3ff0000000000000"],
    ["half a float", "f93c00"],
    ["a single float", "fa47c35000"],
    ["another NaN", "fb7ff8000000000001"],
    ["simple value 16", "f0"],
    ["a date", "c11a514b67b0"],
    ["a big number", "c249010000000000000000"],
    ["a shared reference", "d81c80"],
    ["a text of indefinite length", "7f6161ff"],
    ["an array of indefinite length", "9f01ff"],
    ["undefined", "f7"],
    ["an object", "a1616101"],
    ["a text that is not UTF-8", "62c328"],
    ["half a surrogate pair", "63eda080"],
    ["a text cut short", "6461"],
    ["bytes cut short", "5affffffff00"],
    ["an array of 2^32 − 1", "9affffffff"],
  ];
  for (const [why, bytes] of refused) assert.throws(() => decodeTuple(Buffer.from(bytes, "hex")), TypeError, why);
});

const DEPTH_MAX = 64;

test("depth has a limit on both ways, so that no input exhausts the stack", () => {
  const nested = (levels: number): unknown => (levels === 0 ? 1 : [nested(levels - 1)]);
  assert.deepEqual(decodeTuple(encodeTuple(nested(DEPTH_MAX))), nested(DEPTH_MAX));
  assert.throws(() => encodeTuple(nested(DEPTH_MAX + 1)), /levels/);
  assert.throws(() => decodeTuple(new Uint8Array(1_000_000).fill(0x81)), /levels/);
});

test("what has no place in it is refused, not bent", () => {
  class Own {}
  for (const value of [
    1n,
    undefined,
    { a: 1 },
    Symbol("a"),
    () => 1,
    new Date(0),
    new Map(),
    new Set(),
    /a/,
    new Own(),
    "\ud800",
    "a".repeat(100) + "\udc00",
  ]) {
    assert.throws(() => encodeTuple([value]), TypeError);
  }
  assert.deepEqual(decodeTuple(encodeTuple([1])), [1], "a refusal leaves the encoder usable");
});

test("decoded bytes are copies: a small value pins no large frame, nor changes with it", () => {
  const frame = Buffer.alloc(1 << 20);
  const encoded = encodeTuple([Uint8Array.of(1, 2, 3)]);
  frame.set(encoded, 500);
  const [value] = decodeTuple(frame.subarray(500, 500 + encoded.length)) as [Uint8Array];
  frame.fill(0xff);
  assert.deepEqual(value, Uint8Array.of(1, 2, 3));
  assert.equal(value.buffer.byteLength, 3);
  assert.equal(value.constructor, Uint8Array);
});

test("encoded bytes are exactly as long as needed and shared with nobody", () => {
  const first = encodeTuple("a");
  const second = encodeTuple("b");
  assert.equal(first.buffer.byteLength, 2);
  assert.notEqual(first.buffer, second.buffer);
  assert.equal(hex(first), "6161");
});

test("a codec returns only what its check returned", () => {
  const codec = tupleCodec(checkTuple(checkInt(1, 9), checkInt(0, 0)));
  assert.deepEqual(codec.decode(codec.encode([5, 0])), [5, 0]);
  assert.throws(() => codec.decode(encodeTuple([5, 1])), /an integer from 0 to 0, got 1/);
});

test("a tuple fits into exactly its length, and nothing after the limit is looked at", () => {
  for (const value of [1_000, "", ["a", "é"], [new Uint8Array(0)], [new Uint8Array(30), null]]) {
    const { length } = encodeTuple(value);
    assert.equal(encodeTuple(value, length).length, length);
    assert.throws(() => encodeTuple(value, length - 1), SizeExceeded);
  }
  assert.throws(() => encodeTuple(["long text", {}], 5), SizeExceeded);
});

test("the first character beyond ASCII takes two bytes, and its lone byte is no text", () => {
  assert.equal(hex(encodeTuple("\u0080")), "62c280");
  for (const bytes of ["6180", "6480000000"]) assert.throws(() => decodeTuple(Buffer.from(bytes, "hex")), TypeError);
});

test("each number at the edge of a size takes the shortest form", () => {
  for (const [value, length] of [
    [23, 1],
    [24, 2],
    [0xff, 2],
    [0x100, 3],
    [0xffff, 3],
    [0x10000, 5],
    [0xffffffff, 5],
    [2 ** 32, 9],
    [-Number.MAX_SAFE_INTEGER, 9],
  ])
    assert.deepEqual([encodeTuple(value).length, decodeTuple(encodeTuple(value))], [length, value]);
  assert.throws(() => decodeTuple(Buffer.from("3b001fffffffffffff", "hex")), TypeError);
});

test("a refusal says whether the bytes end too early, are nested too deeply, or have no length", () => {
  decodeTuple(Buffer.from(`${"81".repeat(64)}00`, "hex"));
  for (const [bytes, reason] of [
    [`${"81".repeat(65)}00`, /more than 64 levels/],
    ["4201", /ends too early/],
    ["8201", /ends too early/],
    ["9f", /indefinite length/],
  ])
    assert.throws(() => decodeTuple(Buffer.from(bytes, "hex")), reason);
});

test("each decoded byte string has a buffer of its own, whatever its size", () => {
  const values = [1, 64, 65, 512, 513].map((length) => new Uint8Array(length));
  for (const bytes of decodeTuple(encodeTuple(values)) as Uint8Array[])
    assert.equal(bytes.buffer.byteLength, bytes.length);
});

test("a long text has the bytes of its UTF-8, also if it outgrows the encoder's buffer", () => {
  for (const character of ["x", "é", "€", "😀"])
    for (const count of [65, 255, 4_000, 400_000]) {
      const value = ["before", character.repeat(count), "after"];
      const bytes = encodeTuple(value);
      assert.ok(Buffer.from(new Encoder().encode(value)).equals(bytes), `${count} times ${character}`);
      assert.throws(() => encodeTuple(value, bytes.length - 1), SizeExceeded);
    }
});
