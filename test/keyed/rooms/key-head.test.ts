import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeAnyHead, decodeKeyHead, encodeKeyHead } from "../../../packages/keyed/src/rooms/key-head.ts";

const plain = {
  key: "a",
  version: 1,
  dueMs: Infinity,
  sessions: [],
  revision: 1,
  extras: { clockOffsetMs: null, ended: [] },
};
const heads = [
  ...[23, 24, 255, 256].map((length) => ({ ...plain, key: "k".repeat(length) })),
  ...[0, 23, 24, 256, 65_536, 2 ** 32 - 1, 2 ** 32].map((revision) => ({ ...plain, revision })),
  { ...plain, key: "\uFEFFé" },
  { ...plain, version: 24 },
  { ...plain, dueMs: -0 },
  { ...plain, sessions: [3] },
  { ...plain, extras: { clockOffsetMs: -5, ended: [[2, true] as const] } },
];

test("the head of a key comes back as it was", () => {
  for (const head of heads) assert.deepEqual(decodeKeyHead(encodeKeyHead(head)), head);
});

test("the short cut for plain heads accepts and refuses what the general decoder does", () => {
  const outcome = (decode: typeof decodeKeyHead, bytes: Uint8Array) => {
    try {
      return decode(bytes);
    } catch {
      return "refused";
    }
  };
  const bytes = Uint8Array.from(encodeKeyHead({ ...plain, revision: 300 }));
  for (let at = 0; at <= bytes.length; at++) {
    const variants = [bytes.subarray(0, at), Uint8Array.of(...bytes, at)];
    for (let byte = 0; byte < 256 && at < bytes.length; byte++) variants.push(bytes.with(at, byte));
    for (const variant of variants) assert.deepEqual(outcome(decodeKeyHead, variant), outcome(decodeAnyHead, variant));
  }
});

test("a head has only the items that it needs, so that releases without revisions can read it", () => {
  const hexOf = (fields) => Buffer.from(encodeKeyHead({ ...plain, ...fields })).toString("hex");
  assert.deepEqual([hexOf({ revision: 0 }), hexOf({})], ["84616101f680", "85616101f68001"]);
  assert.equal(hexOf({ extras: { clockOffsetMs: null, ended: [[2, true]] } }), "87616101f68001f6818202f5");
});

test("what only resembles a plain head is refused", () => {
  const fill = (count: number) => "61".repeat(count);
  for (const hex of ["84616101f68001", "855f01f68001", "85f6f68001", `8579${fill(25)}01f68001`, "85616100f68001"])
    assert.throws(() => decodeKeyHead(Buffer.from(hex, "hex")), TypeError, hex);
});
