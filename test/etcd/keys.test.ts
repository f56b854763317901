import assert from "node:assert/strict";
import { test } from "node:test";
import { isInBounds, toBounds } from "@quorate/kv";
import * as fc from "fast-check";
import { keyToText, textToKey, toKeyRange } from "../../packages/etcd/src/keys.ts";
import { covers } from "../../packages/etcd/src/rights.ts";

const EDGES = [
  0, 0x61, 0x7f, 0x80, 0x90, 0x9f, 0xa0, 0xbb, 0xbd, 0xbe, 0xbf, 0xc0, 0xc2, 0xdf, 0xe0, 0xed, 0xee, 0xef, 0xf0, 0xf4,
  0xff,
];
const piece = fc.oneof(
  fc.constantFrom(...EDGES).map((byte) => Buffer.of(byte)),
  fc.constantFrom("\ufffd", "\uffff", "\ufffe", "\ufeff", "ÿ", "😿").map((text) => Buffer.from(text)),
);
const key = fc.array(piece, { minLength: 1, maxLength: 4 }).map((pieces) => Buffer.concat(pieces));
const RUNS = { seed: 1, numRuns: 5_000 };

test("any bytes become a well-formed text, and come back", async () => {
  await fc.assert(
    fc.property(key, (bytes) => bytes.equals(textToKey(Buffer.from(keyToText(bytes)).toString()))),
    RUNS,
  );
  assert.equal(keyToText(Buffer.from("\ufeffgrüße 😿 \ufffd")), "\ufeffgrüße 😿 \ufffd");
});

test("keys without characters above U+FFFF keep the order of their bytes", async () => {
  const plain = key.filter((bytes) => !/[\u{10000}-\u{10ffff}]/u.test(bytes.toString()));
  await fc.assert(
    fc.property(plain, plain, (one, other) => keyToText(one) < keyToText(other) === one.compare(other) < 0),
    RUNS,
  );
});

test("the range of a text prefix has exactly its keys, and a right to the prefix covers it", async () => {
  const property = fc.property(fc.constantFrom("a", "\x7f", "ÿ", "😿", "\ufffe"), key, (text, bytes) => {
    const prefix = Buffer.from(text);
    const range = toKeyRange(prefix, prefix.with(-1, prefix.at(-1)! + 1));
    assert.equal(isInBounds(toBounds(range), keyToText(bytes)), bytes.indexOf(prefix) === 0);
    assert.ok(covers([text], range));
  });
  await fc.assert(property, RUNS);
});
