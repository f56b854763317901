import assert from "node:assert/strict";
import { test } from "node:test";
import { QuorateError } from "@quorate/base";
import { KV_VERSION, kvMachine } from "@quorate/kv";
import { ByteWriter } from "../../../packages/kv/src/machine/bytes.ts";
import { ItemImage } from "../../../packages/kv/src/machine/image.ts";
import { bytes, imageBytes, LogOfOne } from "../log-of-one.ts";

function filled(): LogOfOne {
  const log = new LogOfOne();
  for (let index = 0; index < 50; index += 1) log.put(`key-${index % 20}`, "x".repeat(index));
  log.apply({ kind: "put", key: "ttl", value: bytes("ü"), flags: 2, ttlMs: 7 });
  return log;
}

test("a chunk is never longer than asked for, and the chunks join to the same bytes whatever their size", () => {
  const log = filled();
  const whole = imageBytes(log.machine.image());
  for (const bytesMax of [1, 7, 100, 1 << 20]) {
    const image = log.machine.image();
    for (let chunk = image.next(bytesMax); chunk !== null; chunk = image.next(bytesMax))
      assert.ok(chunk.length <= bytesMax);
    assert.deepEqual(imageBytes(log.machine.image(), bytesMax), whole);
  }
});

test("a reader may ask for more bytes than an image or the memory has", () => {
  const large = filled();
  for (let index = 0; index < 20; index += 1) large.put(`large-${index}`, "x".repeat(10_000));
  for (const log of [new LogOfOne(), filled(), large]) {
    const image = log.machine.image();
    const whole = imageBytes(log.machine.image());
    assert.deepEqual(Buffer.from(image.next(Number.MAX_SAFE_INTEGER)!), whole);
    assert.equal(image.next(Number.MAX_SAFE_INTEGER), null);
  }
});

test("an image tells what was there when it was taken, whatever happens to keys and history while it is encoded", () => {
  const log = new LogOfOne({ historyRevisionsMax: 8, compactionRevisionsMax: 3 });
  for (let index = 0; index < 40; index += 1) log.put(`key-${index % 20}`, `first ${index}`);
  log.apply({ kind: "delete", range: { kind: "key", from: "key-3", end: "" }, limit: 0, flags: 0 });
  const whole = imageBytes(log.machine.image());
  const image = log.machine.image();
  const chunks: Uint8Array[] = [];
  for (let turn = 0; ; turn += 1) {
    const chunk = image.next(16);
    if (chunk === null) break;
    chunks.push(chunk);
    // Change, delete and create keys, and recreate deleted ones, both in the part that is already
    // encoded and in the rest.
    log.put(`key-${(turn * 7) % 20}`, `later ${turn}`);
    log.apply({ kind: "delete", range: { kind: "key", from: `key-${(turn * 3) % 20}`, end: "" }, limit: 0, flags: 0 });
    log.put(`new-${turn}`, "new");
    if (turn === 5) log.machine.image();
  }
  assert.deepEqual(Buffer.concat(chunks), Buffer.from(whole));
});

test("expiry and sessions work on in a restored machine", () => {
  const log = filled();
  const restored = log.restored(5);
  assert.equal(restored.dueMs?.(), 7);
  restored.sessionEnded?.(1, { revision: 100, logTimeMs: 1, session: 1, version: 1 });
  assert.equal(restored.dueMs?.(), Infinity);
  assert.deepEqual(
    restored.query?.(
      { kind: "get", key: "ttl", atRevision: 0 },
      { revision: 100, logTimeMs: 1, session: 0, version: 1 },
    ),
    { kind: "get", entry: null },
  );
});

test("an image is readable after several sessions have ended in one step, and their changes were too large for the history", () => {
  const log = new LogOfOne({ historyBytesMax: 0 });
  const sessions = [1, 2];
  for (const session of sessions) {
    log.liveSessions.add(session);
    log.apply({ kind: "put", key: `of-${session}`, value: bytes("x"), flags: 2, ttlMs: 0 }, session);
  }
  const at = { revision: log.revision + 1, logTimeMs: 1, session: 0, version: log.definition.version };
  for (const session of sessions) log.machine.sessionEnded?.(session, at);
  assert.deepEqual(imageBytes(log.restored().image()), imageBytes(log.machine.image()));
});

test("an image that is cut off anywhere, or goes on behind its end, is refused", () => {
  const log = filled();
  const whole = imageBytes(log.machine.image());
  const restoreFrom = (image: Uint8Array): unknown => {
    const restore = kvMachine().restore(log.context(), KV_VERSION);
    restore.push(image);
    return restore.end();
  };
  assert.ok(restoreFrom(whole) !== null);
  const isCorrupt = (error: unknown): boolean => error instanceof QuorateError && error.code === "LOG_CORRUPT";
  for (let length = 0; length < whole.length; length += 13) {
    assert.throws(() => restoreFrom(whole.subarray(0, length)), isCorrupt, `cut at ${length}`);
  }
  assert.throws(() => restoreFrom(Buffer.concat([whole, whole])), isCorrupt);
  assert.throws(() => restoreFrom(Buffer.concat([Buffer.from([9]), whole])), isCorrupt);
});

test("a released image gives nothing more", () => {
  const image = filled().machine.image();
  assert.ok(image.next(10) !== null);
  image.release();
  assert.equal(image.next(10), null);
});

test("a large image is encoded as it is read, and no further once it is released", () => {
  let items = 0;
  const image = new ItemImage(function* (writer) {
    for (; items < 100; items++) yield writer.writeBytes(new Uint8Array(10_000));
  });
  image.next(10);
  image.release();
  assert.equal(image.next(10), null);
  assert.ok(items < 10, String(items));
});

/** The fields of the items of an image, as the comment of the format lists them. */
const TIME = 0.5;
const BOUNDS = [1, 0, 9];
const state = (at) => ["value", at, at, 1, 0, TIME];
const KEY = [2, "a", ...state(2)];
const revision = (at, changes = 1) => [3, at, TIME, changes];
const [ABSENT, KNOWN, INLINE] = [0, 1, 2];
const change = (...references) => [4, "a", 0, ...references];
const end = (keys, revisions) => [5, keys, revisions];

function restoreItems(items, trailing = []) {
  const writer = new ByteWriter();
  for (const field of items.flat()) {
    if (typeof field === "string") writer.writeText(field);
    else if (field === TIME) writer.writeFloat(field);
    else writer.writeInteger(field);
  }
  const restore = kvMachine().restore(new LogOfOne().context(), KV_VERSION);
  restore.push(Uint8Array.of(...writer.getWritten(), ...trailing));
  return restore.end();
}

test("an image in the documented format is read, unless it has half an item or an unreadable one behind it", () => {
  const items = [BOUNDS, KEY, revision(2), change(ABSENT, KNOWN), end(1, 1)];
  assert.equal(restoreItems(items).query({ kind: "get", key: "a", atRevision: 2 }).entry[3], 2);
  assert.throws(() => restoreItems(items, [0x80]), { code: "LOG_CORRUPT", message: /ends within an item/ });
  assert.throws(() => restoreItems(items, Array(9).fill(0xff)), { code: "LOG_CORRUPT", message: /cannot be read/ });
});

const DELETED = [BOUNDS, revision(2), change(INLINE, ...state(1), ABSENT)];

for (const [what, items, message] of [
  ["no bounds", [KEY, end(1, 0)], /stands where none may/],
  ["bounds twice", [BOUNDS, BOUNDS, end(0, 0)], /stands where none may/],
  ["a key behind its end", [BOUNDS, end(0, 0), KEY], /stands where none may/],
  ["a missing change", [BOUNDS, revision(2), end(0, 0)], /stands where none may/],
  ["a revision without changes", [BOUNDS, revision(2, 0), end(0, 0)], /out of order or empty/],
  ["a revision twice", [...DELETED, revision(2)], /out of order or empty/],
  ["an unknown cause", [BOUNDS, revision(2), [4, "a", 3, ABSENT, ABSENT]], /no cause 3/],
  ["a state of another revision", [BOUNDS, KEY, revision(3), change(ABSENT, KNOWN)], /another revision/],
  ["an unknown kind of reference", [BOUNDS, KEY, revision(2), change(ABSENT, 3)], /was not told/],
  ["a reference to a missing key", [BOUNDS, revision(2), change(ABSENT, KNOWN)], /was not told/],
  ["a reference to a deleted key", [...DELETED, revision(3), change(KNOWN, ABSENT)], /was not told/],
  ["a wrong count of keys", [BOUNDS, KEY, end(2, 0)], /counts 2 keys/],
  ["a wrong count of revisions", [BOUNDS, KEY, end(1, 1)], /and 1 revisions/],
] as const)
  test(`an image with ${what} is refused, and the error says why`, () => {
    assert.throws(() => restoreItems(items), { code: "LOG_CORRUPT", message });
  });
