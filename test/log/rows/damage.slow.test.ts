import assert from "node:assert/strict";
import { afterEach, beforeEach, test } from "node:test";
import { lowerKnobs, type QuorateError } from "@quorate/base";
import { ROWS_MISSING } from "@quorate/machine";
import { SNAPSHOT_DEFAULTS } from "../../../packages/log/src/store/limits.ts";
import { createSnapshotSender } from "../../../packages/log/src/transfer/send.ts";
import { snapshotPath } from "../../../packages/log/src/format/snapshot-format.ts";
import { Folder } from "../store/folder.ts";
import { ALL_ROWS, Tables, TINY_KNOBS } from "./tables.ts";

let restoreKnobs: () => void;
beforeEach(() => void (restoreKnobs = lowerKnobs(TINY_KNOBS)));
afterEach(() => restoreKnobs());

const KEYS = "abcdefghijklmn".split("");

/** Returns the files of slot 20 and of slot 10, on which that builds, and the rows at both slots. */
function writeChain() {
  const tables = new Tables();
  for (const key of KEYS.slice(1)) tables.texts.set(key, `old value of ${key}`);
  tables.due.add("b", 5);
  tables.save(10);
  const older = tables.texts.scan();
  for (const key of "adgm") tables.texts.set(key, `new value of ${key}`);
  for (const key of "bh") tables.texts.set(key, null);
  tables.save(20);
  const files = [20, 10].map(
    (slot) => [snapshotPath(1, slot), tables.folder.disk.bytes(snapshotPath(1, slot))] as const,
  );
  return { files: new Map(files), rowsAt: { 10: older, 20: tables.texts.scan() } };
}

function* damage(bytes: Uint8Array): Generator<[what: string, bytes: Uint8Array]> {
  for (let at = 0; at < bytes.length; at++) {
    yield [`byte ${at} flipped`, bytes.with(at, bytes[at]! ^ (1 << (at % 8)))];
    yield [`cut at ${at}`, bytes.slice(0, at)];
  }
  yield ["extended", Buffer.concat([bytes, Uint8Array.of(0)])];
}

function folderWith(files: ReadonlyMap<string, Uint8Array>): Folder {
  const folder = new Folder();
  for (const [path, bytes] of files) folder.create(path.replace("snapshot/", ""), bytes);
  folder.open();
  return folder;
}

function errorOf(folder: Folder, begin: (done) => void): QuorateError | null {
  try {
    folder.turns.finish(begin);
    return null;
  } catch (error) {
    return error as QuorateError;
  }
}

/** Returns whether opening or checking finds damage. Asserts that each read is either right, or reports a failure. */
function findsDamage(files: ReadonlyMap<string, Uint8Array>, rowsAt, what: string): boolean {
  const folder = folderWith(files);
  const slot = folder.snapshots.latest(1)?.slot;
  if (slot === undefined) return folder.snapshots.faults.length > 0;
  const rows = rowsAt[slot];
  const reads = [
    ...KEYS.map((key) => [({ texts }: Tables) => texts.get(key), new Map(rows).get(key)]),
    [({ texts }: Tables) => texts.scan(), rows],
    [({ texts }: Tables) => texts.scan(ALL_ROWS, true), rows.toReversed()],
    [(tables: Tables) => tables.query(() => tables.texts.scan()), rows],
    [({ due }: Tables) => due.dueMs(), 5],
  ];
  for (const [read, expected] of reads) {
    const tables = new Tables(folder);
    try {
      assert.deepEqual(read(tables), expected, what);
    } catch (thrown) {
      if (thrown !== ROWS_MISSING) throw thrown;
      assert.equal(tables.files!.failure?.code, "LOG_CORRUPT", what);
    }
  }
  if (folder.snapshots.faults.length > 0) return true;
  const checked = errorOf(folder, (done) => folder.snapshots.check(1, done));
  const restored = errorOf(folder, (done) => folder.snapshots.read(1, () => undefined, done));
  assert.equal(restored?.code, checked?.code, what);
  return checked?.code === "LOG_CORRUPT";
}

test("any damage to a chain of files is found, and no read returns a wrong row", () => {
  const { files, rowsAt } = writeChain();
  assert.equal(findsDamage(files, rowsAt, "intact"), false);
  for (const [path, bytes] of files)
    for (const [what, damaged] of damage(bytes))
      assert.ok(findsDamage(new Map([...files, [path, damaged]]), rowsAt, `${path}: ${what}`), `${path}: ${what}`);
  assert.ok(findsDamage(new Map([...files].slice(0, 1)), rowsAt, "the older file is missing"));
});

test("a check finds damage to any byte that has come after the files were opened", () => {
  const { files } = writeChain();
  const folder = folderWith(files);
  for (const [path, bytes] of files) {
    for (let at = 0; at < bytes.length; at++) {
      folder.disk.flipBit(path, at, 0);
      assert.equal(errorOf(folder, (done) => folder.snapshots.check(1, done))?.code, "LOG_CORRUPT", `${path} at ${at}`);
      folder.disk.flipBit(path, at, 0);
    }
  }
});

test("a sender checks its files if a peer reports damage in a snapshot that is no longer the newest", () => {
  const folder = folderWith(writeChain().files);
  const older = snapshotPath(1, 10);
  folder.disk.flipBit(older, 0, 0);
  const unreadable: unknown[] = [];
  const sender = createSnapshotSender({
    snapshots: folder.snapshots,
    clock: { nowMs: () => 0, after: (ms, run) => (ms < SNAPSHOT_DEFAULTS.giveUpMs ? run() : undefined) },
    limits: SNAPSHOT_DEFAULTS,
    send: () => undefined,
    queuedBytes: () => 0,
    onUnreadable: (_group, _slot, error) => unreadable.push(error.detail["file"]),
  });
  for (const position of [0, folder.disk.bytes(older).length]) {
    sender.sendRequestedChunk(1, 2, { kind: "snapshot-wanted", slot: 10, position });
    folder.turns.run();
  }
  assert.deepEqual(unreadable, [older]);
});

test("any damage to a received file with several parts is found, on arrival and later", () => {
  const { files, rowsAt } = writeChain();
  const received = new Uint8Array(Buffer.concat([...files.values()]));
  const adopt = (bytes: Uint8Array) => {
    const folder = new Folder();
    const file = folder.create("1-20.part", bytes);
    return errorOf(folder, (done) => folder.snapshots.adopt(file, 1, 20, done))?.code;
  };
  const findsLater = (bytes: Uint8Array, what: string) =>
    findsDamage(new Map([[snapshotPath(1, 20), bytes]]), rowsAt, what);
  assert.deepEqual([adopt(received), findsLater(received, "intact")], [undefined, false]);
  for (const [what, damaged] of damage(received)) {
    assert.equal(adopt(damaged), "LOG_CORRUPT", what);
    assert.ok(findsLater(damaged, what), what);
  }
});

test("a received snapshot and a checkpoint of the same slot never replace each other, whichever is first", () => {
  const { files, rowsAt } = writeChain();
  const received = Buffer.concat([...files.values()]);
  const winners = new Set<string>();
  for (let lead = -60; lead <= 60; lead++) {
    const tables = new Tables();
    const { folder } = tables;
    for (const [key, value] of rowsAt[20]) tables.texts.set(key, value);
    tables.due.add("b", 5);
    const file = folder.create("1-20.part", received);
    const outcomes: string[] = [];
    const starts = [
      () => tables.capture(20)(false, (error) => outcomes.push(error?.code ?? "saved")),
      () => folder.snapshots.adopt(file, 1, 20, (error) => outcomes.push(error?.code ?? "adopted")),
    ];
    if (lead < 0) starts.reverse();
    starts[0]!();
    for (let turn = 0; turn < Math.abs(lead); turn++) folder.turns.step();
    starts[1]!();
    folder.turns.run();
    winners.add(outcomes.toSorted().join());
    tables.texts.rows.markSaved(Infinity);
    tables.texts.rows.evict(100);
    assert.deepEqual(tables.texts.scan(), rowsAt[20], `the running state, with a lead of ${lead}`);
    assert.deepEqual(new Tables(folder).texts.scan(), rowsAt[20], `the newest snapshot, with a lead of ${lead}`);
  }
  assert.deepEqual([...winners].sort(), ["TOO_STALE,adopted", "TOO_STALE,saved", "adopted,saved"]);
});
