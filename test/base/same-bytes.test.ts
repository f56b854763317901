import assert from "node:assert/strict";
import { test } from "node:test";
import { sameBytes } from "@quorate/base";

test("bytes are the same only if they have the same length and content", () => {
  const others = [[1, 2], [1, 3], [1], [1, 2, 3]];
  assert.deepEqual(
    others.map((other) => sameBytes(Uint8Array.of(1, 2), Uint8Array.from(other))),
    [true, false, false, false],
  );
});
