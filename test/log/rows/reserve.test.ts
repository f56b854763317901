import assert from "node:assert/strict";
import { test } from "node:test";
import { Tables } from "./tables.ts";

test("the shared reserve follows a snapshot that grows without a full checkpoint", () => {
  const tables = new Tables();
  const { disk, snapshots } = tables.folder;
  for (let slot = 1; slot <= 6; slot++) {
    tables.texts.set(`key ${slot}`, "x".repeat(10_000));
    tables.save(slot);
    assert.equal(snapshots.newest(1)!.files.length, slot);
    assert.ok(disk.bytes("snapshot/shared.space").length >= snapshots.fileBytes(1));
  }
});
