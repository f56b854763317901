import assert from "node:assert/strict";
import { test } from "node:test";
import { raiseRevision } from "@quorate/machine";
import { Group } from "../keyed-group.ts";
import { restored } from "../log-of-machines.ts";

test("the revision is raised wherever the chunks are cut, and the restored log begins in timeline 0", () => {
  const group = new Group();
  group.call("a", "x");
  group.failOver(1, { isLossy: false });
  const image = Uint8Array.from(group.image());
  const headEnd = 4 + image[0];
  const whole = Buffer.concat(raiseRevision([image], 2e9));
  for (const cut of [1, 4, headEnd - 1, headEnd])
    assert.deepEqual(Buffer.concat(raiseRevision([image.subarray(0, cut), image.subarray(cut)], 2e9)), whole);
  group.log.composite = restored(group.composite, whole);
  assert.deepEqual([group.revision, group.composite.timeline, group.seen("a")], [2e9, 0, "x"]);
  raiseRevision([image.subarray(0, headEnd)], 2e9);
  assert.throws(() => raiseRevision([image.subarray(0, headEnd - 1)], 2e9), /ends inside its head/);
});
