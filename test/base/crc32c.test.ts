import assert from "node:assert/strict";
import { test } from "node:test";
import { crc32c } from "@quorate/base";
import * as fc from "fast-check";

test("the checksums are those of RFC 3720, appendix B.4", () => {
  const ascending = Uint8Array.from({ length: 32 }, (_, index) => index);
  assert.equal(crc32c(new Uint8Array(32)), 0x8a9136aa);
  assert.equal(crc32c(new Uint8Array(32).fill(0xff)), 0x62a8ab43);
  assert.equal(crc32c(ascending), 0x46dd794e);
  assert.equal(crc32c(ascending.toReversed()), 0x113fdb5c);
  assert.equal(crc32c(new TextEncoder().encode("123456789")), 0xe3069283);
  assert.equal(crc32c(new Uint8Array(0)), 0);
});

test("several bytes a turn give what one bit a turn gives, at any length and place", async () => {
  const bitByBit = (bytes: Uint8Array): number => {
    let crc = 0xffffffff;
    for (const byte of bytes) {
      crc ^= byte;
      for (let bit = 0; bit < 8; bit++) crc = crc & 1 ? (crc >>> 1) ^ 0x82f63b78 : crc >>> 1;
    }
    return ~crc >>> 0;
  };
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 70 }), fc.nat(70), fc.nat(70), (bytes, a, b) => {
      const from = Math.min(a, b, bytes.length);
      const end = Math.min(Math.max(a, b), bytes.length);
      assert.equal(crc32c(bytes, 0, from, end), bitByBit(bytes.subarray(from, end)));
    }),
    { seed: 1 },
  );
  const long = Uint8Array.from({ length: 600 }, (_, index) => Math.imul(index, 0x9e3779b1) >>> 24).subarray(3);
  for (let end = 510; end < 550; end++)
    assert.equal(crc32c(long, crc32c(long, 0, 0, 5), 5, end), bitByBit(long.subarray(0, end)));
});

test("the checksum of two parts is that of the whole", async () => {
  await fc.assert(
    fc.property(fc.uint8Array(), fc.uint8Array(), (a, b) => {
      assert.equal(crc32c(b, crc32c(a)), crc32c(Buffer.concat([a, b])));
    }),
    { seed: 2 },
  );
});
