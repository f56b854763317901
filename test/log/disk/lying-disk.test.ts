import assert from "node:assert/strict";
import { test } from "node:test";
import { withoutSync } from "@quorate/log";
import { made } from "./files.ts";

test("a disk without sync reports writes as durable that are not, in created and in opened files", () => {
  const { turns, disk } = made(1);
  const lying = withoutSync(disk, turns.later);
  const created = turns.finish((done) => lying.create("g", 1, () => Uint8Array.of(1), done));
  for (const file of [created, turns.finish((done) => lying.open("f", done))]) {
    turns.finish((done) => file.writeThrough(0, Uint8Array.of(2), done));
    turns.finish((done) => file.sync(done));
    assert.deepEqual([disk.bytes(file.path)[0], disk.durableContent(file.path)[0]], [2, 1]);
  }
});
