import assert from "node:assert/strict";
import { test } from "node:test";
import { positionOf, POSITIONS } from "@quorate/ranges";
import * as fc from "fast-check";

test("positions never change: these were computed by binascii.crc_hqx of Python", () => {
  const known = { "": 0, a: 0x7c87, "123456789": 0x31c3, "room-42": 0x793f, "é€😀": 0x5f6f };
  assert.deepEqual(Object.fromEntries(Object.keys(known).map((key) => [key, positionOf(key)])), known);
});

test("every key has a position, also with characters that have no UTF-8", async () => {
  await fc.assert(
    fc.property(fc.string({ unit: "binary", maxLength: 20 }), fc.boolean(), (text, isBroken) => {
      const position = positionOf(isBroken ? `${text}\ud800` : text);
      assert.ok(Number.isInteger(position) && position >= 0 && position < POSITIONS);
    }),
  );
});

const families: Readonly<Record<string, (index: number) => string>> = {
  "numbered rooms": (index) => `room-${index}`,
  "padded numbers": (index) => String(index).padStart(8, "0"),
  "documents of tenants": (index) => `tenant-${index % 50}/doc-${index}`,
  "mail addresses": (index) => `user${index}@example.com`,
  days: (index) => new Date(index * 86_400_000).toISOString().slice(0, 10),
};
for (const [name, keyAt] of Object.entries(families)) {
  test(`64 equal parts of the positions get about the same number of keys: ${name}`, () => {
    const counts = new Array<number>(64).fill(0);
    for (let index = 0; index < 64_000; index++) counts[Math.floor((positionOf(keyAt(index)) * 64) / POSITIONS)]! += 1;
    assert.ok(Math.min(...counts) > 800 && Math.max(...counts) < 1_200, counts.join(" "));
  });
}
