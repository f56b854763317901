import assert from "node:assert/strict";
import { test } from "node:test";
import { sameBytes } from "@quorate/base";

test("bytes are the same only if they have the same length and content", () => {
  const others = [[1, 2], [1, 3], [1], [1, 2, 3]];
  for (const zeros of [[], new Array<number>(1_000).fill(0)])
    assert.deepEqual(
      others.map((other) => sameBytes(Uint8Array.of(...zeros, 1, 2), Uint8Array.of(...zeros, ...other))),
      [true, false, false, false],
    );
});
