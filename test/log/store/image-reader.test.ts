import assert from "node:assert/strict";
import { test } from "node:test";
import { ImageReader } from "../../../packages/log/src/store/image-reader.ts";

test("the first error of a machine is kept for the end, and it gets no more chunks", () => {
  const reader = new ImageReader({ push: ([byte]) => assert.fail(`chunk ${byte}`), end: () => assert.fail("the end") });
  for (const byte of [1, 2]) reader.push(Uint8Array.of(byte));
  assert.throws(() => reader.end(), /chunk 1/);
});
