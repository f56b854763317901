import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { cbor, checkInt, checkTuple, decodeCbor, encodeCbor, SizeExceeded } from "@quorate/base";
import * as fc from "fast-check";

/** Every supported kind of value, in every position. */
const { value: anyValue } = fc.letrec<{ value: unknown }>((tie) => ({
  value: fc.oneof(
    { maxDepth: 4 },
    fc.constantFrom(null, undefined, true, false, -0, Number.NaN, Infinity, 2 ** 53, -(2 ** 31), -(2 ** 32)),
    fc.integer(),
    fc.maxSafeInteger(),
    fc.double(),
    fc.bigInt({ min: -(2n ** 200n), max: 2n ** 200n }),
    fc.constantFrom(2n ** 64n - 1n, 2n ** 64n, -(2n ** 64n), -(2n ** 63n)),
    fc.string({ unit: "grapheme" }),
    fc.string({ unit: "grapheme", minLength: 60, maxLength: 400 }),
    fc.date({ noInvalidDate: true }),
    fc.oneof(
      fc.uint8Array(),
      fc.uint8ClampedArray(),
      fc.uint16Array(),
      fc.uint32Array(),
      fc.int8Array(),
      fc.int16Array(),
      fc.int32Array(),
      fc.float32Array(),
      fc.float64Array(),
      fc.bigInt64Array(),
      fc.bigUint64Array(),
    ),
    fc.array(tie("value"), { maxLength: 30 }),
    fc.array(fc.tuple(tie("value"), tie("value")), { maxLength: 30 }).map((entries) => new Map(entries)),
    fc.array(tie("value"), { maxLength: 30 }).map((values) => new Set(values)),
    fc
      .array(
        fc.tuple(
          fc.oneof(fc.string({ unit: "grapheme" }), fc.constantFrom("constructor", "length", "toJSON", "1")),
          tie("value"),
        ),
        {
          maxLength: 30,
        },
      )
      .map((entries) => Object.fromEntries(entries.filter(([key]) => key !== "__proto__"))),
  ),
}));

/** The order of keys at every level, which `deepEqual` ignores. */
function keysOf(value: unknown): unknown {
  if (typeof value !== "object" || value === null || ArrayBuffer.isView(value)) return null;
  if (value instanceof Map || value instanceof Set) return [...value.entries()].flat().map(keysOf);
  return Object.entries(value).map(([key, part]) => [key, keysOf(part)]);
}

test("every value comes back as structuredClone would copy it, with its keys and entries in their order", async () => {
  await fc.assert(
    fc.property(anyValue, (value) => {
      const bytes = encodeCbor(value);
      const decoded = decodeCbor(bytes);
      assert.deepEqual(decoded, structuredClone(value));
      assert.deepEqual(keysOf(decoded), keysOf(value));
      assert.deepEqual(encodeCbor(decoded), bytes, "equal values give equal bytes, whatever was encoded before");
    }),
    { seed: 1, numRuns: 1000 },
  );
});

/** Runs in a process of its own, because cbor-x loads its add-on only at the start. */
const MARKED_TEXTS = `
import { decodeCbor, encodeCbor } from "@quorate/base";
const texts = [1, 16, 62, 64, 65, 70, 300, 70_000].map((length) => "\\uFEFF" + "a".repeat(length - 1));
const value = [...texts, texts.map((text) => ({ [text]: "\\uFEFF" + text })), "b".repeat(100)];
const decoded = decodeCbor(encodeCbor(value));
process.stdout.write(JSON.stringify(decoded) === JSON.stringify(value) ? "same" : "different");
`;

test("a text keeps the byte order mark at its beginning, with and without the native add-on of cbor-x", () => {
  for (const disabled of ["false", "true"]) {
    const output = execFileSync(
      process.execPath,
      [...process.execArgv.filter((each) => !each.startsWith("--test")), "--input-type=module", "--eval", MARKED_TEXTS],
      { encoding: "utf8", env: { ...process.env, CBOR_NATIVE_ACCELERATION_DISABLED: disabled } },
    );
    assert.equal(output, "same", `CBOR_NATIVE_ACCELERATION_DISABLED=${disabled}`);
  }
});

test("NaNs in typed arrays get the same bytes, whatever bits the processor gave them", () => {
  const ours = new Float32Array(new Uint32Array([0xffc0_0001, 0x3f80_0000]).buffer);
  assert.deepEqual(encodeCbor(ours), encodeCbor(new Float32Array([Number.NaN, 1])));
  const long = new Float64Array(new BigUint64Array([0xfff8_0000_0000_0001n]).buffer);
  assert.deepEqual(encodeCbor([long]), encodeCbor([new Float64Array([Number.NaN])]));
});

test("what would not come back equal is refused, with the path to it", () => {
  class Own {}
  const cycle: Record<string, unknown> = {};
  cycle["self"] = [cycle];
  const refused: readonly (readonly [value: unknown, why: RegExp])[] = [
    [() => 1, /is a function/],
    [Symbol("a"), /is a symbol/],
    [new Own(), /an instance of Own/],
    [/a/, /an instance of RegExp/],
    [new Error("a"), /an instance of Error/],
    [new ArrayBuffer(3), /an instance of ArrayBuffer/],
    [Object.create(null), /without a prototype/],
    [Object.assign([1], { own: 1 }), /properties of its own/],
    [Object.assign(new Map(), { own: 1 }), /properties of its own/],
    [Array.from({ length: 2 }).concat(new Array(1)), /holes/],
    [{ [Symbol("a")]: 1 }, /symbols/],
    [Object.defineProperty({}, "hidden", { value: 1 }), /not enumerable/],
    [JSON.parse('{"__proto__": 1}'), /"__proto__"/],
    [new Date(Number.NaN), /an invalid Date/],
    ["a\ud800", /half a surrogate pair/],
    [{ "\udc00": 1 }, /half a surrogate pair/],
    [2n ** 9000n, /a bigint of over 8192 bits/],
  ];
  for (const [value, why] of refused) {
    assert.throws(() => encodeCbor(value), why);
    assert.throws(() => encodeCbor({ jobs: new Map([["a", [0, value]]]) }), /the value at \["jobs"\]\["a"\]\["1"\]/);
  }
  const getter = {
    get now() {
      return 1;
    },
  };
  assert.throws(() => encodeCbor([getter]), /at \["0"\]\["now"\]: it is a property with a getter/);
  assert.throws(() => encodeCbor(cycle), /at \["self"\]\["0"\]: it is a cycle/);
  assert.deepEqual(decodeCbor(encodeCbor([1])), [1], "a refusal leaves the encoder usable");
});

test("a value that needs more bytes than allowed is refused before they are built", () => {
  const long = "a".repeat(1_000_000);
  // In full, this encoding would have ten gigabytes.
  const value = Array.from({ length: 10_000 }, () => long);
  assert.throws(() => encodeCbor(value, 4 << 20), SizeExceeded);
  assert.throws(() => encodeCbor("abc", 3), SizeExceeded);
  assert.equal(encodeCbor("abc", 4).length, 4);
});

test("hostile bytes are refused as TypeError, and cannot exhaust stack or memory", async () => {
  const refused: readonly (readonly [why: string, bytes: string])[] = [
    ["nothing", ""],
    ["two values", "0000"],
    ["a text cut short", "6461"],
    ["an array of 2^32 - 1", "9affffffff"],
    ["an array of 2^64 - 1", "9bffffffffffffffff"],
    ["a map of 2^31", "ba80000000"],
    ["indefinite length", "9f01ff"],
    ["an object with a key that is not a string", "a10102"],
    ["text that is not UTF-8", "62c328"],
    ["a simple value of packed CBOR", "e0"],
    ["a half float", "f93c00"],
    ["a shared reference", "d81d00"],
    ["an object of a class by name", "d81b8265466f6f0161"],
    ["a record definition", "d9dfff8319e0008161610161"],
    ["a typed array of half a number", "d85644000000ff"],
    ["a set of a number", "d9010205"],
  ];
  for (const [why, bytes] of refused) assert.throws(() => decodeCbor(Buffer.from(bytes, "hex")), TypeError, why);
  assert.throws(() => decodeCbor(new Uint8Array(1_000_000).fill(0x81)), /more than 64 levels/);
  const longBigint = Buffer.concat([Buffer.from("c25a00100000", "hex"), Buffer.alloc(1 << 20, 1)]);
  assert.throws(() => decodeCbor(longBigint), /a bigint that is too long/);
  await fc.assert(
    fc.property(fc.uint8Array({ minLength: 1, maxLength: 16 }), (bytes) => {
      try {
        decodeCbor(bytes);
      } catch (error) {
        assert.ok(error instanceof TypeError);
      }
    }),
    { seed: 2, numRuns: 5000 },
  );
});

test("decoded bytes are copies: a value neither changes with its frame nor keeps it in memory", () => {
  const encoded = encodeCbor([Uint8Array.of(1, 2, 3), Float64Array.of(1.5)]);
  const frame = Buffer.alloc(1 << 20);
  frame.set(encoded, 500);
  const value = decodeCbor(frame.subarray(500, 500 + encoded.length)) as [Uint8Array, Float64Array];
  frame.fill(0xff);
  assert.deepEqual(value, [Uint8Array.of(1, 2, 3), Float64Array.of(1.5)]);
  for (const { buffer } of value) assert.ok(buffer.byteLength < 100);
  assert.equal(encoded.buffer.byteLength, encoded.length, "nor is an encoded value part of a larger buffer");
});

test("a codec returns only what its check returned", () => {
  const codec = cbor(checkTuple(checkInt(1, 9), checkInt(0, 0)));
  assert.deepEqual(codec.decode(codec.encode([5, 0])), [5, 0]);
  assert.throws(() => codec.decode(encodeCbor([5, 1])), /an integer from 0 to 0, got 1/);
});

test("a long text with a byte that is not UTF-8 is refused, wherever the byte is", () => {
  const encoded = encodeCbor("x".repeat(203));
  for (let at = 2; at < encoded.length; at++) assert.throws(() => decodeCbor(encoded.with(at, 0x80)), TypeError);
});

test("a value is decoded from its own bytes alone, whatever was decoded before it", () => {
  for (const length of [0, 30, 4_070, 4_080, 4_090, 5_000]) {
    const value = [new Uint8Array([1, 2]), new Uint16Array([3]), { text: "x".repeat(length) }];
    const bytes = encodeCbor(value);
    const first = decodeCbor(bytes);
    for (const end of [0, 1, 10, bytes.length - 1])
      assert.throws(() => decodeCbor(bytes.subarray(0, end)), /it ends too early/);
    decodeCbor(encodeCbor(new Uint8Array(100).fill(9)));
    assert.deepEqual(first, value);
  }
});

test("null, undefined and booleans have the same bytes alone and in a list", () => {
  for (const value of [null, undefined, true, false]) {
    assert.deepEqual(encodeCbor(value), encodeCbor([value]).slice(1));
    assert.throws(() => encodeCbor(value, 0), SizeExceeded);
  }
});
