import assert from "node:assert/strict";
import { test } from "node:test";
import { checkBytes, checkText, checkTuple, crc32c, encodeTuple, tupleCodec, xxh32 } from "@quorate/base";
import { checksumOf, withSortedFields } from "@quorate/machine";
import * as fc from "fast-check";
import { decodeIdempotentCall } from "../../../packages/machine/src/contract/idempotent-call.ts";

const codec = tupleCodec(checkTuple(checkText(200), checkText(64), checkBytes(Infinity)));

/** Stored entries replay alike only if the log refuses exactly the same bytes as earlier releases, which used this codec. */
function assertAgreesWithCodec(bytes: Uint8Array): void {
  let expected: ReturnType<typeof codec.decode> | null = null;
  try {
    expected = codec.decode(bytes);
  } catch (error) {
    assert.ok(error instanceof TypeError);
  }
  const call = decodeIdempotentCall(bytes);
  assert.deepEqual(call && [call.key, call.checksum, call.command], expected?.includes("") ? null : expected);
}

const textOf = (...lengths: number[]) =>
  fc
    .tuple(fc.constantFrom("a", "a", "é", "\ufeff", "😀"), fc.constantFrom(...lengths))
    .map(([unit, length]) => unit.repeat(length));

test("a call with a key is read as the tuple codec reads it, also if it is damaged", async () => {
  const command = fc.constantFrom(0, 1, 23, 24, 255, 256, 65_535, 65_536).map((length) => new Uint8Array(length));
  const call = fc.tuple(textOf(0, 1, 23, 24, 100, 101, 200, 201), textOf(0, 1, 23, 24, 32, 64, 65), command);
  const property = fc.property(call, fc.nat(), fc.nat(255), (items, place, byte) => {
    const bytes = encodeTuple(items);
    const at = place % Math.min(bytes.length, bytes.length - items[2].length + 1);
    for (const each of [bytes, bytes.with(at, byte), bytes.subarray(0, at), bytes.subarray(0, -1)])
      assertAgreesWithCodec(each);
    assertAgreesWithCodec(Buffer.concat([bytes, Uint8Array.of(byte)]));
  });
  await fc.assert(property, { numRuns: 300 });
});

test("each byte of a call with a key is checked, and each length must be in its shortest form", () => {
  const bytes = encodeTuple(["é", "s", Uint8Array.of(1)]);
  for (const at of bytes.keys()) for (let byte = 0; byte < 256; byte++) assertAgreesWithCodec(bytes.with(at, byte));
  for (const hex of ["7801 61 6173 40", "6161 790001 73 40", "6161 6173 5a00000001 00", "6161 6173 5b0000000000000000"])
    assert.equal(decodeIdempotentCall(Uint8Array.fromHex(`83${hex.replaceAll(" ", "")}`)), null);
});

test("a checksum has XXH32 and CRC-32C in base 36, as stored rows and earlier clients have it", async () => {
  const property = fc.property(fc.uint8Array(), (bytes) => {
    assert.equal(checksumOf(bytes), `${xxh32(bytes).toString(36)}.${crc32c(bytes).toString(36)}`);
  });
  await fc.assert(property, { examples: [[Uint8Array.of()]] });
});

test("fields are sorted at every depth, and a value that is in order is not copied", async () => {
  const sortFields = (_name: string, part: unknown) =>
    typeof part !== "object" || part === null || Array.isArray(part)
      ? part
      : Object.fromEntries(Object.entries(part).sort(([one], [other]) => (one < other ? -1 : 1)));
  const property = fc.property(fc.json({ depthSize: "medium" }), (text) => {
    const value: unknown = JSON.parse(text);
    const before = JSON.stringify(value);
    assert.equal(JSON.stringify(withSortedFields(value)), JSON.stringify(value, sortFields));
    assert.equal(JSON.stringify(value), before);
  });
  await fc.assert(property, { examples: [['[1,{"a":1,"c":[{"y":1,"x":2}],"b":2,"__proto__":3},2]']] });
  const inOrder = ["pay", { a: NaN, b: [{ x: 1, y: Uint8Array.of(1) }] }];
  assert.equal(withSortedFields(inOrder), inOrder);
});
