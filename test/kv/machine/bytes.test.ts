import assert from "node:assert/strict";
import { test } from "node:test";
import { ByteReader, ByteWriter } from "../../../packages/kv/src/machine/bytes.ts";

test("an integer takes 7 bits per byte, and comes back unchanged", () => {
  for (const [value, length] of [
    [0, 1],
    [127, 1],
    [128, 2],
    [2 ** 14 - 1, 2],
    [2 ** 14, 3],
    [2 ** 31 - 1, 5],
    [2 ** 31, 5],
    [2 ** 40 + 77, 6],
    [2 ** 53 - 1, 8],
  ]) {
    const writer = new ByteWriter();
    writer.writeInteger(value);
    assert.deepEqual([new ByteReader(writer.getWritten()).readInteger(), writer.length], [value, length]);
  }
});

test("an integer of 2^53 or more is refused", () => {
  for (const tail of [[0x10], [0x80, 0x01]])
    assert.throws(() => new ByteReader(Uint8Array.of(...Array(7).fill(0x80), ...tail)).readInteger(), RangeError);
});

test("a text of any width comes back unchanged, also where the buffer must grow for it", () => {
  for (const text of ["", "a\x7f", "\x80", "aü", "€".repeat(40), "€".repeat(43), "😀"])
    for (const before of [0, 3_973, 3_974, 3_975, 4_094]) {
      const writer = new ByteWriter();
      writer.writeBytes(new Uint8Array(before));
      writer.writeText(text);
      writer.writeInteger(7);
      const reader = new ByteReader(writer.getWritten());
      assert.deepEqual([reader.readBytes().length, reader.readText(), reader.readInteger()], [before, text, 7]);
    }
});
