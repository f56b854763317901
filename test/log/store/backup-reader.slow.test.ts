import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { readSnapshotFile } from "../../../packages/log/src/store/snapshot-file.ts";
import { decodeHeader, snapshotPath } from "../../../packages/log/src/format/snapshot-format.ts";
import { IS_ABRIDGED } from "../../abridged.ts";
import { Tables } from "../rows/tables.ts";
import { CLUSTER } from "../wal/logs.ts";
import type { Folder } from "./folder.ts";

/** Each list of sizes becomes a checkpoint, in which 0 deletes the row. The last one has slot 100. */
function save(checkpoints: readonly (readonly number[])[]): Folder {
  const tables = new Tables();
  for (const [index, sizes] of checkpoints.entries()) {
    for (const [row, size] of sizes.entries()) tables.texts.set(`ключ ${row}`, size === 0 ? null : "x".repeat(size));
    tables.save(101 - checkpoints.length + index);
  }
  return tables.folder;
}

function download({ snapshots, turns }: Folder, partBytes: number, from = 0): Buffer {
  const reader = snapshots.openBackup(1, 100)!;
  const readAt = (position: number) =>
    turns.finish<Uint8Array>((done) => turns.later(() => reader.read(position, partBytes, done)));
  const parts: Uint8Array[] = [];
  for (let position = from; position < reader.bytesTotal; position += partBytes) {
    parts.push(readAt(position));
    assert.ok(reader.isAt(position));
    assert.deepEqual(readAt(position), parts.at(-1), "a repeated request");
  }
  return Buffer.concat(parts);
}

test("a backup is a file of format 1 with the whole state, wherever its download begins", async () => {
  const sizes = fc.array(fc.oneof(fc.nat(3), fc.nat(70_000)), { maxLength: 8 });
  const checkpoints = fc.array(sizes, { minLength: 1, maxLength: 4 });
  await fc.assert(
    fc.property(checkpoints, fc.integer({ min: 500, max: 99_000 }), fc.nat(), (saved, partBytes, at) => {
      const folder = save(saved);
      const file = download(folder, partBytes);
      const [expected, found]: Uint8Array[][] = [[], []];
      folder.turns.finish((done) => folder.snapshots.read(1, (chunk) => expected!.push(chunk), done));
      const copy = folder.create("copy", file);
      folder.turns.finish((done) => readSnapshotFile(copy, CLUSTER, (chunk) => found!.push(chunk), done));
      assert.equal(decodeHeader(file, CLUSTER).version, 1);
      assert.ok(Buffer.concat(found!).equals(Buffer.concat(expected!)));
      assert.ok(download(folder, partBytes, at % file.length).equals(file.subarray(at % file.length)));
    }),
    { seed: 1, numRuns: IS_ABRIDGED ? 20 : 60 },
  );
});

test("a download ends with LOG_CORRUPT if an older file is damaged", () => {
  const folder = save([[20_000, 5], [7]]);
  folder.disk.flipBit(snapshotPath(1, 99), 10_000, 0);
  assert.throws(() => download(folder, 1_000), { code: "LOG_CORRUPT" });
  assert.deepEqual(folder.snapshots.newest(1)!.pinnedFor, ["state"]);
});
