import assert from "node:assert/strict";
import { afterEach, beforeEach, test } from "node:test";
import { lowerKnobs } from "@quorate/base";
import { KEEP_ALL, LOSE_ALL } from "../../../packages/log/src/disk/memory-disk.ts";
import { Tables, TINY_KNOBS } from "./tables.ts";

let restoreKnobs: () => void;
beforeEach(() => void (restoreKnobs = lowerKnobs(TINY_KNOBS)));
afterEach(() => restoreKnobs());

const KEYS = "abcdefghijklmnopqrstuvwx";
/** What slots 1, 2, 3 … do. A capital letter deletes its key. */
const CHANGES = [KEYS.slice(1), "adgmBHX", "bdqrGS", "dtA"];

/** A replica that has taken checkpoints at these slots. */
function replicaWith(slots: number[], changes = CHANGES): Tables {
  const tables = new Tables();
  for (let slot = 1; slot <= slots.at(-1)!; slot++) {
    for (const key of changes[slot - 1]!)
      tables.texts.set(key.toLowerCase(), key < "a" ? null : `${key} of slot ${slot}`);
    if (slots.includes(slot)) tables.save(slot);
  }
  return tables;
}

function damage(tables: Tables, text: string): Tables {
  const { disk, snapshots } = tables.folder;
  const find = (path: string) => Buffer.from(disk.bytes(path)).indexOf(text);
  const { path } = snapshots.newest(1)!.files.find((file) => find(file.path) >= 0)!;
  disk.flipBit(path, find(path), 0);
  return tables;
}

function beginMend({ folder }: Tables, donors: Tables[], done): void {
  const copies = donors.map(({ folder: { snapshots } }, index) => ({
    slot: snapshots.latest(1)!.slot,
    parts: snapshots.newest(1)!.files.flatMap(({ parts }) => ({ ...parts[0]!, path: `${index} ${parts[0]!.path}` })),
  }));
  const read = ({ path, position, bytes }, next) => {
    const [index, file] = path.split(" ");
    next(null, donors[index]!.folder.disk.readNow(file, position, bytes));
  };
  folder.snapshots.mend(folder.snapshots.newest(1)!, { copies, read, findAbort: () => null }, () => undefined, done);
}

/** Returns the rows that a restart finds in checked files. */
function mend(tables: Tables, donors: Tables[]) {
  const { folder } = tables;
  folder.turns.finish((done) => beginMend(tables, donors, done));
  assert.deepEqual(folder.open().faults, []);
  folder.turns.finish((done) => folder.snapshots.check(1, done));
  return new Tables(folder).texts.scan();
}

const rowsAt = (slot: number) => replicaWith([slot]).texts.scan();

test("rule 58: damage anywhere among the rows is mended from donors with other files, and holes of their own", () => {
  const donors = [damage(replicaWith([3]), "c of slot 1"), damage(replicaWith([2, 3]), "v of slot 1")];
  const rows = rowsAt(3);
  for (const [index, { bytes, parts }] of replicaWith([1, 2, 3]).folder.snapshots.newest(1)!.files.entries())
    for (let position = index === 0 ? parts[0]!.imageEnd : 0; position < bytes; position += 23) {
      const tables = replicaWith([1, 2, 3]);
      tables.folder.disk.flipBit(parts[0]!.path, position, 0);
      assert.deepEqual(mend(tables, donors), rows, `${parts[0]!.path} at ${position}`);
    }
});

for (const { what, slots, hole, donors } of [
  { what: "a donor that is behind", slots: [1, 3], hole: "q of slot 1", donors: [[2]] },
  { what: "the older files of a donor that is ahead", slots: [2], hole: "d of slot 2", donors: [[2, 4]] },
  { what: "a donor that is ahead, if the nearest is stale", slots: [3], hole: "q of slot 3", donors: [[2], [4]] },
])
  test(`rule 58: a hole is filled from ${what}`, () => {
    const tables = damage(replicaWith(slots), hole);
    assert.deepEqual(
      mend(
        tables,
        donors.map((each) => replicaWith(each)),
      ),
      rowsAt(slots.at(-1)!),
    );
  });

test("rule 58: the rows of a file that has vanished come from a donor", () => {
  const tables = replicaWith([1, 2]);
  tables.folder.disk.deleteDurably(tables.folder.snapshots.newest(1)!.files[1]!.path);
  assert.deepEqual(mend(tables, [replicaWith([2])]), rowsAt(2));
});

test("rule 58: a wrong row of the right size is refused, and no file changes", () => {
  const tables = damage(replicaWith([1, 2]), "d of slot 2");
  const contents = () => tables.folder.disk.paths().map((path) => tables.folder.disk.bytes(path));
  const before = contents();
  const diverged = replicaWith([1, 2], [CHANGES[0]!, "agmBHX"]);
  assert.throws(() => mend(tables, [diverged]), { code: "LOG_CORRUPT", message: /lacks \d+ of the rows of texts/ });
  assert.deepEqual(contents(), before);
  assert.deepEqual(mend(tables, [diverged, replicaWith([2])]), rowsAt(2));
});

test("rule 58: after a power loss at any moment of a mend, the snapshot is mended, or can be", () => {
  const [donors, rows] = [[replicaWith([2])], rowsAt(2)];
  for (let turns = 0, hasEnded = false; !hasEnded; turns++) {
    const tables = damage(replicaWith([1, 2]), "k of slot 1");
    beginMend(tables, donors, () => (hasEnded = true));
    for (let turn = 0; turn < turns; turn++) tables.folder.turns.step();
    tables.folder.disk.crash(turns % 2 === 0 ? LOSE_ALL : KEEP_ALL);
    assert.deepEqual(tables.folder.open().faults, []);
    assert.deepEqual(mend(tables, donors), rows, `after ${turns} turns`);
  }
});

test("rule 58: on a full disk, the second attempt at a mend takes the reserve", () => {
  const [tables, donors] = [damage(replicaWith([1, 2]), "k of slot 1"), [replicaWith([2])]];
  tables.folder.disk.bytesMax = tables.folder.disk.bytesUsed;
  assert.throws(() => mend(tables, donors), { code: "DISK_FULL" });
  assert.deepEqual(mend(tables, donors), rowsAt(2));
});
