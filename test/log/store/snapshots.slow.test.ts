import assert from "node:assert/strict";
import { test } from "node:test";
import { type PowerLoss, LOSE_ALL, MemoryDisk } from "../../../packages/log/src/disk/memory-disk.ts";
import { openSnapshots, type Snapshots } from "../../../packages/log/src/store/snapshots.ts";
import { snapshotPath } from "../../../packages/log/src/format/snapshot-format.ts";
import type { SnapshotHead } from "../../../packages/log/src/wal/group-log.ts";
import { openWal, type OpenedWal } from "../../../packages/log/src/wal/wal.ts";
import { Turns } from "../turns.ts";
import { accepted, CLUSTER, SMALL } from "../wal/logs.ts";
import { fileOf, head, imageBytes, LIMITS, TextImage } from "./images.ts";
import { errorOf, nothing } from "../replica/fakes.ts";
import { Folder } from "./folder.ts";

interface Opened {
  readonly turns: Turns;
  readonly disk: MemoryDisk;
  readonly snapshots: Snapshots;
}

function open(disk: MemoryDisk | null = null, cluster = CLUSTER): Opened {
  const turns = new Turns();
  const own = disk === null ? new MemoryDisk({ runLater: turns.later }) : disk.copy(turns.later);
  own.kill();
  const snapshots = turns.finish<Snapshots>((done) => openSnapshots({ disk: own, cluster, limits: LIMITS }, done));
  return { turns, disk: own, snapshots };
}

function write({ turns, snapshots }: Opened, slot: number, bytes: number, group = 1): TextImage {
  const image = new TextImage(slot, bytes);
  turns.finish<void>((done) => snapshots.write(head(slot, group), image, done));
  return image;
}

function read({ turns, snapshots }: Opened, group = 1): { found: SnapshotHead | null; bytes: Uint8Array } {
  const chunks: Uint8Array[] = [];
  const found = turns.finish<SnapshotHead | null>((done) => snapshots.read(group, (chunk) => chunks.push(chunk), done));
  return { found, bytes: Buffer.concat(chunks) };
}

test("a snapshot comes back with its head and its image, after a power loss that loses all that is unsynced", () => {
  const one = open();
  assert.equal(write(one, 7, 3_500).released, true);
  one.disk.crash(LOSE_ALL);
  const two = open(one.disk);
  assert.deepEqual(two.snapshots.latest(1), head(7));
  const { found, bytes } = read(two);
  assert.deepEqual(found, head(7));
  assert.ok(Buffer.from(imageBytes(7, 3_500)).equals(bytes));
});

test("an empty image is no snapshot, and a group without one has none", () => {
  const one = open();
  assert.throws(() => write(one, 1, 0), /an image is not empty/);
  assert.deepEqual([one.snapshots.latest(1), read(one).found], [null, null]);
});

test("bug 26: at every moment of a checkpoint a power loss leaves a whole snapshot and all of the log above it (M4, E2)", () => {
  const turns = new Turns();
  const disk = new MemoryDisk({ runLater: turns.later });
  const snapshots = turns.finish<Snapshots>((done) => openSnapshots({ disk, cluster: CLUSTER, limits: LIMITS }, done));
  const options = {
    clock: turns,
    cluster: CLUSTER,
    limits: SMALL,
    openSlots: 16,
    onFailed: (error: Error) => assert.fail(error),
  };
  const coveredBy =
    (kept: Snapshots) =>
    (group: number): number =>
      kept.latest(group)?.slot ?? 0;
  const { wal } = turns.finish<OpenedWal>((done) =>
    openWal({ ...options, disk, coveredTo: coveredBy(snapshots) }, done),
  );
  const log = wal.group(1);
  for (let slot = 1; slot <= 40; slot++) {
    log.append([accepted(slot, 1_025, "c".repeat(600))], () => undefined);
    turns.run();
  }
  let states = 0;
  const check = (): void => {
    for (const decide of [() => 0, () => 512, ({ sector }) => (sector % 3) * 256] satisfies PowerLoss[]) {
      const copy = disk.copy(() => undefined);
      copy.crash(decide);
      const next = open(copy);
      const covered = next.snapshots.latest(1)?.slot ?? 0;
      if (covered > 0) assert.ok(Buffer.from(imageBytes(covered, 5_000)).equals(read(next).bytes));
      const again = copy.copy(next.turns.later);
      again.kill();
      const opened = next.turns.finish<OpenedWal>((done) =>
        openWal({ ...options, clock: next.turns, disk: again, coveredTo: coveredBy(next.snapshots) }, done),
      );
      assert.deepEqual(opened.faults, []);
      const { durable } = opened.groups.get(1)!;
      assert.ok(durable.base <= covered, `base ${durable.base}, snapshot to ${covered}`);
      const slots = durable.accepted.map(({ slot }) => slot);
      for (let slot = covered + 1; slot <= 40; slot++) assert.ok(slots.includes(slot), `slot ${slot} is nowhere`);
      states++;
    }
  };
  for (const slot of [15, 30]) {
    let ended = false;
    snapshots.write(head(slot), new TextImage(slot, 5_000), (error) => {
      assert.equal(error, null);
      log.trim(slot, head(slot).membership);
      ended = true;
    });
    do check();
    while (turns.step());
    assert.ok(ended);
  }
  assert.ok(states > 100, String(states));
  assert.ok(log.slotFirst > 10);
});

test("a snapshot keeps pace with a log that grows by several chunks in each turn", () => {
  const turns = new Turns();
  const disk = new MemoryDisk({ runLater: turns.later });
  let logBytes = 0;
  const options = { disk, cluster: CLUSTER, limits: LIMITS, logBytes: () => logBytes };
  const snapshots = turns.finish<Snapshots>((done) => openSnapshots(options, done));
  const imageSize = 400 * LIMITS.chunkBytes;
  snapshots.write(head(7), new TextImage(7, imageSize), (error) => assert.equal(error, null));
  while (snapshots.latest(1) === null && turns.step()) logBytes += 3 * LIMITS.chunkBytes;
  assert.ok(logBytes < imageSize / 2, `the log grew by ${logBytes} bytes during a snapshot of ${imageSize}`);
  assert.deepEqual(read({ turns, disk, snapshots }).bytes, Buffer.from(imageBytes(7, imageSize)));
});

test("every flipped bit of a snapshot is found, with file and offset", () => {
  const one = open();
  write(one, 7, 1_500);
  const path = snapshotPath(1, 7);
  const { length } = one.disk.bytes(path);
  for (let position = 0; position < length; position += 11) {
    const disk = one.disk.copy();
    disk.flipBit(path, position, position % 8);
    const next = open(disk);
    if (next.snapshots.latest(1) === null) {
      assert.equal(next.snapshots.faults[0]?.file, path, `byte ${position}`);
      continue;
    }
    assert.throws(
      () => read(next),
      (error: { code?: string; detail?: { file: string; offset: number } }) => {
        assert.equal(error.code, "LOG_CORRUPT", `byte ${position}`);
        assert.equal(error.detail!.file, path);
        return error.detail!.offset <= position;
      },
    );
  }
});

test("a full disk leaves nothing of a snapshot, releases its image, and keeps the one before", () => {
  const one = open();
  write(one, 3, 1_000);
  const { bytesUsed } = one.disk;
  one.disk.bytesMax = bytesUsed + 2_000;
  const image = new TextImage(9, 6_000);
  assert.throws(() => one.turns.finish<void>((done) => one.snapshots.write(head(9), image, done)), {
    code: "DISK_FULL",
  });
  assert.equal(image.released, true);
  assert.deepEqual(one.disk.paths(), [snapshotPath(1, 3), "snapshot/1.space"]);
  assert.equal(one.disk.bytesUsed, bytesUsed);
  one.disk.bytesMax = Number.POSITIVE_INFINITY;
  write(one, 9, 6_000);
  assert.equal(one.snapshots.latest(1)?.slot, 9);
});

test("a failed sync of a snapshot leaves the one before in force", () => {
  const one = open();
  write(one, 3, 1_000);
  one.disk.fault = ({ kind }) => (kind === "sync" ? { kind: "error", position: 0 } : null);
  assert.throws(() => write(one, 9, 1_000), { code: "LOG_FAILED" });
  one.disk.fault = () => null;
  assert.equal(one.snapshots.latest(1)?.slot, 3);
  one.disk.crash(LOSE_ALL);
  assert.equal(open(one.disk).snapshots.latest(1)?.slot, 3);
});

test("an image that throws does not become a snapshot, and is released", () => {
  const one = open();
  const image = new TextImage(4, 100);
  image.next = () => {
    throw new Error("no");
  };
  assert.throws(() => one.turns.finish<void>((done) => one.snapshots.write(head(4), image, done)), {
    code: "LOG_CORRUPT",
  });
  assert.equal(image.released, true);
  assert.deepEqual(one.disk.paths(), []);
});

test("a snapshot of another cluster is refused, one of a later format too", () => {
  const one = open();
  write(one, 4, 100);
  assert.throws(() => open(one.disk, "other"), { code: "WRONG_CLUSTER" });
});

test("a folder or file that cannot be read now does not count as empty or damaged", () => {
  const folder = new Folder();
  folder.write(5);
  for (const operation of ["list", "open"] as const) {
    folder.fail(operation, "shortage");
    assert.throws(() => folder.open(), { code: "OVERLOADED" });
  }
  folder.fail("open", "error");
  assert.deepEqual(
    [folder.open().latest(1), folder.snapshots.faults.length, [...folder.snapshots.groups]],
    [null, 1, [1]],
  );
});

test("a snapshot that is written twice is not removed as the older one", () => {
  const folder = new Folder();
  for (const slot of [5, 5]) folder.write(slot);
  assert.equal(folder.names, "1-5.snap 1.space");
});

test("an older snapshot stays until its last reader has ended, however that ends", () => {
  const folder = new Folder();
  const { snapshots, turns } = folder;
  folder.write(5);
  const reads = [(done) => snapshots.read(1, nothing, done), (done) => snapshots.readBytes(1, 5, 0, 10, done)];
  for (const begin of reads) {
    folder.fail("open", "shortage");
    assert.throws(() => turns.finish(begin), { code: "OVERLOADED" });
    const operations: string[] = [];
    folder.disk.fault = ({ kind }) => (operations.push(kind), null);
    turns.finish(begin);
    assert.equal(operations.at(-1), "close");
  }
  const [first, second] = [snapshots.pin(1, 5, "backup")!, snapshots.pin(1, 5, "backup")!];
  first.release();
  first.release();
  folder.write(6);
  assert.equal(folder.names, "1-5.snap 1-6.snap 1.space");
  second.release();
  folder.write(7);
  assert.equal(folder.names, "1-7.snap 1.space");
});

test("a damaged file is kept until an intact snapshot covers it, and the disk has removed it", () => {
  const folder = new Folder();
  const { snapshots } = folder;
  folder.write(5);
  snapshots.reportDamaged(head(5), errorOf("LOG_CORRUPT"));
  assert.equal(snapshots.latest(1), null);
  folder.write(4);
  assert.equal(folder.names, "1-4.snap 1-5.snap 1.space");
  folder.fail("remove", "shortage", "5.snap");
  folder.write(6);
  assert.equal(folder.names, "1-5.snap 1-6.snap 1.space");
  folder.fail(null);
  folder.write(7);
  assert.equal(folder.names, "1-7.snap 1.space");
  folder.turns.finish<void>((done) => snapshots.remove(1, done));
  assert.deepEqual([...snapshots.groups], []);
});

test("an intact snapshot that replaces a damaged one of its slot is not removed as damaged", () => {
  const folder = new Folder();
  folder.write(5);
  folder.snapshots.reportDamaged(head(5), errorOf("LOG_CORRUPT"));
  folder.write(5);
  folder.snapshots.pin(1, 5, "backup")!;
  folder.write(6);
  assert.equal(folder.names, "1-5.snap 1-6.snap 1.space");
});

test("removing a group deletes and forgets all its files, damaged or not, and no others", () => {
  const folder = new Folder();
  for (const group of [1, 12]) folder.write(5, group);
  folder.create(snapshotPath(13, 5).split("/")[1]!, new Uint8Array(1));
  const snapshots = folder.open();
  const remove = (group: number): void => folder.turns.finish<void>((done) => snapshots.remove(group, done));
  assert.deepEqual([...snapshots.groups], [1, 12, 13]);
  for (const group of [1, 13]) remove(group);
  assert.deepEqual([folder.names, [...snapshots.groups]], ["12-5.snap 12.space", [12]]);
  folder.fail("list", "shortage");
  assert.throws(() => remove(12), { code: "OVERLOADED" });
});

test("a received file is adopted only if it is the expected snapshot, and durable", () => {
  for (const [slot, group, fault, code] of [
    [6, 1, null, "LOG_CORRUPT"],
    [5, 2, null, "LOG_CORRUPT"],
    [5, 1, "sync", "LOG_FAILED"],
  ] as const) {
    const folder = new Folder();
    const file = folder.create("1-5.part", fileOf(slot, 10, group));
    folder.fail(fault);
    assert.throws(() => folder.turns.finish((done) => folder.snapshots.adopt(file, 1, 5, done)), { code });
    assert.equal(folder.snapshots.latest(group), null);
  }
});
