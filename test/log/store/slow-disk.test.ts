/** Operations on the files of snapshots that later operations overtake. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { DiskOperation } from "../../../packages/log/src/disk/disk-fault.ts";
import { SnapshotReserve } from "../../../packages/log/src/store/snapshot-reserve.ts";
import { Tables } from "../rows/tables.ts";
import { Folder } from "./folder.ts";
import { TextImage } from "./images.ts";

/** Holds back the next operation of this kind, until the returned function is called. */
function holdNext(folder: Folder, kind: DiskOperation["kind"]): () => void {
  let held: () => void;
  folder.holds = (operation, complete) => {
    if (operation.kind !== kind) return false;
    held = complete;
    folder.holds = () => false;
    return true;
  };
  return () => {
    held();
    folder.turns.run();
  };
}

/** Mends a snapshot of two files while the operation that `begin` starts has not yet opened one. */
function overtakeByMend(begin: (folder: Folder) => void): Folder {
  const tables = new Tables();
  for (const slot of [1, 2]) {
    tables.texts.set(`key ${slot}`, "x".repeat(100));
    tables.save(slot);
  }
  const { folder } = tables;
  const donors = { copies: [], read: assert.fail, findAbort: () => null };
  const complete = holdNext(folder, "open");
  begin(folder);
  folder.turns.finish((done) => folder.snapshots.mend(folder.snapshots.newest(1)!, donors, () => undefined, done));
  complete();
  return folder;
}

test("a check that a mend overtakes finds no damage", () => {
  const errors: unknown[] = [];
  overtakeByMend(({ snapshots }) => snapshots.check(1, (error) => errors.push(error)));
  assert.deepEqual(errors, [null]);
});

test("a read of a snapshot that a mend overtakes fails as stale, not as damaged", () => {
  const codes: unknown[] = [];
  overtakeByMend(({ snapshots }) =>
    snapshots.read(
      1,
      () => undefined,
      (error) => codes.push(error?.code),
    ),
  );
  assert.deepEqual(codes, ["TOO_STALE"]);
});

for (const { file, position } of [
  { file: "replaced", position: () => 0 },
  { file: "removed", position: (bytes: number) => bytes - 1 },
])
  test(`a peer gets neither bytes nor an error from a file that a mend has ${file} during the read`, () => {
    const results: unknown[] = [];
    overtakeByMend(({ snapshots }) =>
      snapshots.readBytes(1, 2, position(snapshots.fileBytes(1)), 100, (...result) => results.push(result)),
    );
    assert.deepEqual(results, [[null, null]]);
  });

test("a snapshot that is written again with another length is read with that length", () => {
  const folder = new Folder();
  for (const bytes of [2_500, 3_500]) folder.write(5, 1, new TextImage(5, bytes));
  const { path } = folder.snapshots.newest(1)!.files[0]!;
  assert.equal(folder.snapshots.fileBytes(1), folder.disk.bytes(path).length);
  folder.turns.finish((done) => folder.snapshots.check(1, done));
});

test("the reserve is extended only after an old snapshot has become the reserve", () => {
  const folder = new Folder();
  const reserve = new SnapshotReserve(folder.disk, 100);
  folder.create("1-5.snap", new Uint8Array(100));
  const complete = holdNext(folder, "rename");
  reserve.recycle("snapshot/1-5.snap", () => undefined);
  reserve.extend(1, 800, () => undefined);
  folder.turns.run();
  complete();
  assert.deepEqual([folder.names, folder.disk.bytesUsed], ["1.space", 900]);
});

test("an old snapshot does not become the reserve while a checkpoint takes that", () => {
  const folder = new Folder();
  const reserve = new SnapshotReserve(folder.disk, 100);
  for (const name of ["1.space", "1-5.snap"]) folder.create(name, new Uint8Array(100));
  reserve.noteFiles(["1.space"]);
  const complete = holdNext(folder, "rename");
  reserve.createFile("snapshot/1-6.new", 1, assert.ifError);
  folder.turns.finish((done) => reserve.recycle("snapshot/1-5.snap", done));
  complete();
  assert.deepEqual([folder.names, reserve.has(1)], ["1-6.new", false]);
});
