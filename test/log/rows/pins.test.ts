import assert from "node:assert/strict";
import { test } from "node:test";
import { Tables } from "./tables.ts";

for (const purpose of ["backup", "transfer"] as const)
  test(`a snapshot that is pinned for a ${purpose} keeps all its files through a merge, until it is released`, () => {
    const tables = new Tables();
    const { disk, snapshots, turns } = tables.folder;
    const snapshotPaths = () => disk.paths().filter((path) => path.endsWith(".snap"));
    for (const slot of [1, 2, 3]) {
      tables.texts.set(`key ${slot}`, "x".repeat(1_000));
      tables.save(slot);
    }
    assert.equal(snapshots.newest(1)!.files.length, 3);
    const download = () => {
      const pieces: Uint8Array[] = [];
      for (let position = 0; ;) {
        const { bytes, bytesTotal } = turns.finish((done) => snapshots.readBytes(1, 3, position, 500, done));
        pieces.push(bytes);
        position += bytes.length;
        if (position === bytesTotal) return Buffer.concat(pieces);
      }
    };
    const [before, pin] = [download(), snapshots.pin(1, 3, purpose)!];

    for (const slot of [1, 2, 3]) tables.texts.set(`key ${slot}`, "y".repeat(1_000));
    turns.finish((done) => tables.capture(4)(false, done));
    assert.equal(snapshots.newest(1)!.files.length, 1, "the checkpoint merges all files");
    assert.deepEqual(download(), before);

    pin.release();
    snapshots.removeOlder(() => undefined);
    turns.run();
    assert.deepEqual(snapshotPaths(), [snapshots.newest(1)!.files[0]!.path]);
  });
