import assert from "node:assert/strict";
import { test } from "node:test";
import { findDamage } from "../../../packages/log/src/store/damage.ts";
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

test("on a full disk, changes that free no space do not use up the shared reserve", () => {
  const tables = new Tables();
  const { disk, turns } = tables.folder;
  tables.texts.set("old", "x".repeat(10_000));
  tables.save(1);
  const reservedBytes = disk.bytes("snapshot/shared.space").length;
  disk.bytesMax = disk.bytesUsed;
  tables.folder.snapshots.space = { needsReserve: () => true, snapshotBytesMax: () => disk.bytesMax / 2 };
  const codes: unknown[] = [];
  const save = (slot: number): void => {
    tables.capture(slot)(false, (error) => {
      codes.push(error?.code);
      assert.equal(error && findDamage(error), null, "the refusal does not cost the group its snapshot");
    });
    turns.run();
  };
  tables.texts.set("new", "x".repeat(2_000));
  for (const slot of [2, 3, 4]) save(slot);
  assert.deepEqual(codes, ["DISK_FULL", "DISK_FULL", "DISK_FULL"]);
  assert.equal(disk.bytes("snapshot/shared.space").length, reservedBytes);
  tables.texts.set("new", null);
  save(5);
  assert.equal(codes[3], undefined);
});

test("a checkpoint that fits by the account gets the space of other reserves", () => {
  const tables = new Tables();
  const { disk, turns, snapshots } = tables.folder;
  turns.finish((done) => snapshots.reserve.extend(2, 20_000, () => done(null)));
  disk.bytesMax = disk.bytesUsed;
  snapshots.space = { needsReserve: () => true, checkpointsFit: true, snapshotBytesMax: () => Infinity };
  tables.texts.set("key", "x".repeat(10_000));
  const codes: unknown[] = [];
  for (const slot of [1, 2]) {
    tables.capture(slot)(false, (error) => codes.push(error?.code));
    turns.run();
  }
  assert.deepEqual(codes, ["DISK_FULL", undefined]);
});
