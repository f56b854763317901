import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeCbor, encodeTuple } from "@quorate/base";
import {
  BadFrame,
  decodeClientFrames,
  decodeClientHello,
  decodePeerHello,
  decodeServerFrames,
  joinItems,
} from "@quorate/net/codec";
import {
  decodeFrame,
  encodeFrame,
  encodeFrameHead,
  FRAME_LIMITS,
  readNumber,
} from "../../../packages/net/src/codec/check.ts";
import { decodeStatus } from "../../../packages/net/src/codec/status.ts";
import { ClientTag, ServerTag } from "../../../packages/net/src/codec/tags.ts";

const NO_BYTES = new Uint8Array(0);
const countItems = (bytes) => decodeFrame(bytes, (items) => items.length);
const INVALID = { name: "BadFrame", kind: "bytes" };

test("a frame is an array of its version and of arrays that begin with a tag", () => {
  for (const value of [[], 1, "text", [1, null], [1, Uint8Array.of(1)], [1, []], [1, ["tag"]]])
    assert.throws(() => countItems(encodeTuple(value)), INVALID, JSON.stringify(value));
  assert.equal(countItems(encodeTuple([1])), 0);
});

test("a frame may have exactly itemsMax items", (t) => {
  const { itemsMax } = FRAME_LIMITS;
  t.after(() => Object.assign(FRAME_LIMITS, { itemsMax }));
  Object.assign(FRAME_LIMITS, { itemsMax: 2 });
  assert.equal(countItems(encodeFrame([[1], [1]])), 2);
  assert.throws(() => countItems(encodeFrame([[1], [1], [1]])), INVALID);
});

test("the head of a frame is the shortest CBOR header for its length, followed by the version", () => {
  for (const [count, head] of [
    [22, "9701"],
    [23, "981801"],
    [254, "98ff01"],
    [255, "99010001"],
    [65_534, "99ffff01"],
    [65_535, "9a0001000001"],
  ])
    for (let times = 0; times < 2; times++) assert.equal(Buffer.from(encodeFrameHead(count)).toString("hex"), head);
  assert.equal(countItems(joinItems([])), 0);
});

test("a number may be infinite, but neither NaN nor of another type", () => {
  assert.equal(readNumber(Infinity), Infinity);
  for (const value of [NaN, "1"]) assert.throws(() => readNumber(value), BadFrame);
});

test("the first frame of a client is one hello and nothing else, and that of a peer begins with one", () => {
  const hello = [ClientTag.hello, "c", ""];
  for (const items of [[], [hello, hello], [[ClientTag.call, "c", ""]], [[...hello, ""]]])
    assert.throws(() => decodeClientHello(encodeFrame(items)), INVALID);
  for (const items of [[], [[1, "c", 1, 1, ""]]])
    assert.throws(() => decodePeerHello(encodeFrame(items)), /begins with a hello/);
});

test("fields are accepted up to their limits", () => {
  for (const [decode, itemOf, max] of [
    [decodeClientFrames, (level) => [ClientTag.read, 1, level, 0, "kv", NO_BYTES], 3],
    [decodeClientFrames, (group) => [ClientTag.route, group, true], 2 ** 32 - 1],
    [decodeClientFrames, (bytes) => [ClientTag.more, 1, bytes], 2 ** 32 - 1],
    [decodeServerFrames, (checksum) => [ServerTag.snapshot, 1, 1, 0, 0, checksum, NO_BYTES], 2 ** 32 - 1],
  ]) {
    decode(encodeFrame([itemOf(max)]));
    assert.throws(() => decode(encodeFrame([itemOf(max + 1)])), INVALID);
  }
});

test("a status is an object of at most statusFieldsMax fields", () => {
  const statusOf = (length) => Object.fromEntries(Array.from({ length }, (_, index) => [`f${index}`, index]));
  const { statusFieldsMax } = FRAME_LIMITS;
  assert.deepEqual(decodeStatus(encodeCbor(statusOf(statusFieldsMax))), statusOf(statusFieldsMax));
  for (const value of [null, 5, statusOf(statusFieldsMax + 1)])
    assert.throws(() => decodeStatus(encodeCbor(value)), BadFrame);
});
