import assert from "node:assert/strict";
import { test } from "node:test";
import { QuorateError } from "@quorate/base";
import { readWholeImage, recordImage, recordRestore } from "@quorate/machine";
import * as fc from "fast-check";
import { collectGarbage } from "../../collect-garbage.ts";
import { imageBytes } from "../log-of-machines.ts";

const records = fc.array(fc.uint8Array({ maxLength: 50 }), { maxLength: 20 });

function restoreOf(whole: Uint8Array, cut: number): Uint8Array[] {
  const found: Uint8Array[] = [];
  const restore = recordRestore(
    (bytes) => void found.push(bytes),
    () => found,
  );
  const pushed = new Uint8Array(cut);
  for (let position = 0; position < whole.length; position += cut) {
    const part = whole.subarray(position, position + cut);
    pushed.set(part);
    restore.push(pushed.subarray(0, part.length));
    pushed.fill(0xee);
  }
  return restore.end();
}

test("records come back whole, however the image is cut on either way, and keep nothing of the chunks", async () => {
  await fc.assert(
    fc.property(records, fc.integer({ min: 1, max: 70 }), fc.integer({ min: 1, max: 70 }), (given, bytesMax, cut) => {
      const whole = imageBytes(recordImage(given.values()), bytesMax);
      assert.deepEqual(restoreOf(whole, cut), given);
      assert.deepEqual(
        whole,
        imageBytes(recordImage(given.values()), 4096),
        "the bytes do not depend on the size of chunks",
      );
    }),
    { seed: 1 },
  );
});

test("every chunk but the last is as long as asked for", () => {
  const image = recordImage([new Uint8Array(10), new Uint8Array(10)].values());
  const lengths: number[] = [];
  for (let chunk = image.next(9); chunk !== null; chunk = image.next(9)) lengths.push(chunk.length);
  assert.deepEqual(lengths, [9, 9, 9, 1]);
});

test("an image that ends inside a record, or claims an absurd one, is refused", () => {
  const whole = imageBytes(recordImage([new Uint8Array(10)].values()));
  const corrupt = (error: unknown): boolean => error instanceof QuorateError && error.code === "LOG_CORRUPT";
  for (const length of [1, 4, 13]) assert.throws(() => restoreOf(whole.subarray(0, length), 5), corrupt);
  assert.throws(() => restoreOf(Uint8Array.of(0xff, 0xff, 0xff, 0xff, 1), 5), corrupt);
});

test("release runs once, at the end or before, and ends the image", () => {
  let released = 0;
  const image = recordImage([new Uint8Array(10)].values(), () => released++);
  assert.equal(image.next(5)?.length, 5);
  image.release();
  image.release();
  assert.equal(image.next(5), null);
  imageBytes(recordImage([].values(), () => released++));
  assert.equal(released, 2);
});

test("two images that are read in turn may encode their records in the same buffer", () => {
  const shared = new Uint8Array(10);
  function* fill(byte: number): Generator<Uint8Array> {
    yield shared.fill(byte);
  }
  const [one, other] = [recordImage(fill(1)), recordImage(fill(2))];
  one.next(6);
  other.next(6);
  assert.deepEqual(one.next(100), new Uint8Array(8).fill(1));
});

test("a record may have 1 GiB, and no more", () => {
  const push = (length: number) =>
    recordRestore(
      () => undefined,
      () => undefined,
    ).push(new Uint8Array(Uint32Array.of(length).buffer));
  push(2 ** 30);
  assert.throws(() => push(2 ** 30 + 1), { code: "LOG_CORRUPT" });
  assert.throws(() => recordImage([{ length: 2 ** 30 + 1 }].values()).next(9), /is above/);
});

test("an image that is read to its end releases its state, and so does reading a whole image", () => {
  let releases = 0;
  const image = recordImage([Uint8Array.of(1)].values(), () => releases++);
  image.next(99);
  readWholeImage({ next: () => null, release: () => releases++ });
  assert.equal(releases, 2);
});

test("each record that is cut by a chunk is kept, although its producer reuses the buffer", () => {
  const buffer = new Uint8Array(4);
  const image = recordImage({ next: () => ({ done: false, value: buffer.fill(7) }) });
  const chunks = [6, 8, 2].map((bytesMax) => {
    const chunk = [...image.next(bytesMax)];
    buffer.fill(0xee);
    return chunk;
  });
  assert.deepEqual(chunks.flat(), [4, 0, 0, 0, 7, 7, 7, 7, 4, 0, 0, 0, 7, 7, 7, 7]);
});

test("a released image does not keep its state in memory", async () => {
  const state = new WeakRef([Uint8Array.of(1), Uint8Array.of(2)]);
  const image = recordImage(state.deref()!.values());
  image.release();
  await collectGarbage();
  assert.equal(state.deref(), undefined);
  assert.equal(image.next(10), null);
});
