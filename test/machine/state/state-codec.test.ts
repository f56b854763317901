import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeSealed } from "@quorate/machine";
import { adopt } from "../../../packages/machine/src/state/adopt.ts";
import { encodeSealed } from "../../../packages/machine/src/state/state-codec.ts";

test("a repeated reference is stored as a link to the first one", () => {
  const shared = [7];
  assert.equal(
    Buffer.from(encodeSealed(adopt([shared, shared]))).toString("hex"),
    "ff00000001000000020000000182810780",
  );
  const [one, other] = decodeSealed(encodeSealed(adopt([shared, shared])));
  assert.deepEqual([one, one === other], [shared, true]);
});

test("−0, NaN and dates come back as they were", () => {
  const state = { zero: -0, nan: NaN, date: new Date(8e15 + 1) };
  assert.deepEqual(decodeSealed(encodeSealed(adopt(state))), state);
});

test("links that are cut off, or that point to no earlier part, are damage", () => {
  for (const hex of ["ff0000", "ff000000010000", "ff00000001000000010000000282808107"])
    assert.throws(() => decodeSealed(Buffer.from(hex, "hex")), { code: "LOG_CORRUPT" }, hex);
});
