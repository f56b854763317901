import assert from "node:assert/strict";
import { test } from "node:test";
import { crc32c } from "@quorate/base";
import { decodeIdleTimes, encodeIdleTimes } from "../../../packages/log/src/host/idle-times-file.ts";

const TIMES = [1, 2].map((group) => ({ group, revision: 10 + group, batchMs: 20.5, reachedMs: 30 }));

function withChecksum(bytes: Uint8Array): Uint8Array {
  new DataView(bytes.buffer).setUint32(0, crc32c(bytes.subarray(4)), true);
  return bytes;
}

test("a file that is damaged, cut short or of another format has no idle times", () => {
  const bytes = encodeIdleTimes(TIMES);
  for (const bad of [
    bytes.with(20, 1),
    withChecksum(bytes.slice(0, -1)),
    withChecksum(bytes.with(4, 2)),
    new Uint8Array(0),
  ])
    assert.equal(decodeIdleTimes(bad), null);
});
