import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeCbor } from "@quorate/base";

const decode = (hex: string) => decodeCbor(Buffer.from(hex, "hex"));

for (const [what, good, bad, reason] of [
  ["levels", `${"81".repeat(64)}00`, `${"81".repeat(65)}00`, /more than 64 levels/],
  ["a positive bigint", `c2590401${"01".repeat(1_025)}`, `c2590402${"01".repeat(1_026)}`, /bigint that is too long/],
  ["a negative bigint", `c3590401${"01".repeat(1_025)}`, `c3590402${"01".repeat(1_026)}`, /bigint that is too long/],
  ["the length of bytes", "4101", "4201", /ends too early/],
  ["the length of a list", "8101", "8201", /ends too early/],
  ["the last item", "82410101", "824101", /ends too early/],
  ["a head", "190100", "1901", /ends too early/],
  ["the keys of an object", "a1616101", "a10101", /key that is not a string/],
  ["an object that ends before a key", "a2616100616200", "a26161420000", /ends too early/],
  ["tags", "d9010280", "d81b80", /tag 27/],
  ["a tag on a tag", "d90103a10101", "d90102d9010280", /tag 258/],
  ["the lowest simple value", "f4", "f3", /byte 243/],
  ["the highest simple value", "f7", "f820", /byte 248/],
  ["the size of a head", `1b${"00".repeat(8)}`, `1c${"00".repeat(16)}`, /byte 28/],
  ["the end of a value", "00", "0000", /1 bytes follow/],
] as const) {
  test(`${what}: the scan accepts what is just right, and says what is wrong with the next thing`, () => {
    decode(good);
    assert.throws(() => decode(bad), reason);
  });
}
