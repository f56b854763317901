import assert from "node:assert/strict";
import { test } from "node:test";
import { crc32c, xxh32 } from "@quorate/base";
import { findFlippedBitByCrc, findFlippedBitByXxh32 } from "../../../packages/log/src/inspect/flipped-bit.ts";
import { seededRandom } from "../../seeded-random.ts";

const random = seededRandom(1);
const drawBytes = (length: number) => Uint8Array.from({ length }, () => 256 * random());

for (const { checksum, find } of [
  { checksum: "CRC", find: (damaged, intact) => findFlippedBitByCrc(damaged.length, crc32c(damaged) ^ crc32c(intact)) },
  { checksum: "XXH32", find: (damaged, intact) => findFlippedBitByXxh32(damaged, xxh32(intact)) },
]) {
  test(`the ${checksum} locates each single flipped bit`, () => {
    for (const length of [1, 7, 15, 16, 21, 47, 416]) {
      const intact = drawBytes(length);
      for (let bit = 0; bit < 8 * length; bit++)
        assert.equal(find(intact.with(bit >> 3, intact[bit >> 3] ^ (1 << (bit & 7))), intact), bit);
    }
  });

  test(`the ${checksum} blames no bit for intact bytes, or for wider damage`, () => {
    const intact = drawBytes(1_000);
    assert.equal(find(intact, intact), null);
    for (let at = 0; at < intact.length; at += 7) assert.equal(find(intact.with(at, intact[at] ^ 7), intact), null);
  });
}
