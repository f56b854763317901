import assert from "node:assert/strict";
import { test } from "node:test";
import { LOSE_ALL, MemoryDisk } from "../../../packages/log/src/disk/memory-disk.ts";
import { createSegment, type Segment, SegmentSupply } from "../../../packages/log/src/wal/segment.ts";
import { Turns } from "../turns.ts";
import { accepted, CLUSTER, FORMED, Process, promised, SMALL } from "./logs.ts";

const B1 = 1_025;
const B2 = 2_050;

/**
 * Appends votes until the disk is full and further ones wait. `told`: slots reported durable.
 * `asked`: number of votes appended.
 */
function filled(): { log: Process; told: number[]; asked: number } {
  const log = new Process();
  log.write(1, promised(B1));
  log.disk.bytesMax = log.disk.bytesUsed + SMALL.segmentBytes;
  const told: number[] = [];
  let asked = 0;
  while (asked < 60) {
    asked += 1;
    const slot = asked;
    log.opened.wal.group(1).append([accepted(slot, B1, "f".repeat(700))], () => told.push(slot));
    log.turns.run();
  }
  return { log, told, asked };
}

test("without space for the next segment, entries wait, nothing fails, and what was told durable is there", () => {
  const { log, told } = filled();
  assert.equal(log.opened.wal.isDiskFull, true);
  assert.ok(told.length > 5 && told.length < 60, String(told.length));
  assert.deepEqual(log.failures, []);
  const next = new Process((log.disk.crash(LOSE_ALL), log.disk));
  assert.equal(next.opened.groups.get(1)!.durable.accepted.length, told.length);
});

test("a full log still takes ballots and checkpoints of groups that wait for nothing, out of the reserve", () => {
  const { log } = filled();
  const unit = log.write(2, promised(B2));
  assert.ok(unit > 0);
  assert.equal(log.crash(LOSE_ALL).opened.groups.get(2)!.durable.promised, B2);
});

test("what a group appends after an entry that waits is not told durable before it", () => {
  const { log } = filled();
  assert.equal(log.write(1, promised(B2)), -1);
  assert.equal(log.crash(LOSE_ALL).opened.groups.get(1)!.durable.promised, B1);
});

test("a full log goes on by itself when there is space, in order", () => {
  const { log, told, asked } = filled();
  log.disk.bytesMax = Number.POSITIVE_INFINITY;
  log.turns.advance(2 * SMALL.fullRetryMs);
  assert.equal(log.opened.wal.isDiskFull, false);
  assert.deepEqual(
    told,
    Array.from({ length: asked }, (_, index) => index + 1),
  );
  const { durable } = log.crash(LOSE_ALL).opened.groups.get(1)!;
  assert.equal(durable.accepted.length, asked);
});

test("a checkpoint makes the space that a full log waits for", () => {
  const { log, told, asked } = filled();
  log.opened.wal.group(1).trim(told.length, FORMED);
  log.turns.advance(20 * SMALL.fullRetryMs);
  assert.ok(told.length > 20, String(told.length));
  assert.equal(log.failures.length, 0);
  const { durable } = log.crash(LOSE_ALL).opened.groups.get(1)!;
  assert.ok(durable.base > 5);
  assert.equal(durable.accepted.at(-1)?.slot, told.at(-1));
  assert.ok(asked === 60);
});

test("on a full disk where even overwriting fails, old segments are removed, and the log stays short afterwards", () => {
  const log = new Process();
  const writeEntries = (from: number, to: number): void => {
    for (let slot = from; slot <= to; slot++) log.write(1, accepted(slot, B1, "f".repeat(700)));
  };
  writeEntries(1, 60);
  const full = log.disk.bytesUsed;
  log.opened.wal.group(1).trim(55, FORMED);
  log.turns.run();
  log.disk.fault = ({ kind, path }) =>
    (kind === "write" || kind === "sync") && path.endsWith(".new") ? { kind: "full", position: 0 } : null;
  writeEntries(61, 120);
  log.opened.wal.group(1).trim(115, FORMED);
  log.turns.advance(20 * SMALL.fullRetryMs);
  log.disk.fault = () => null;
  log.turns.advance(20 * SMALL.fullRetryMs);
  writeEntries(121, 180);
  log.opened.wal.group(1).trim(175, FORMED);
  log.turns.advance(20 * SMALL.fullRetryMs);
  assert.deepEqual(log.failures, []);
  assert.ok(log.disk.bytesUsed < full, `${log.disk.bytesUsed} bytes are left`);
});

test("a full log tries again to create a segment after it has removed one of another size", () => {
  const turns = new Turns();
  const disk = new MemoryDisk({ runLater: turns.later });
  const mayContinue = (): boolean => true;
  const old = turns.finish<Segment>((done) =>
    createSegment(disk, CLUSTER, 1, SMALL.segmentBytes / 2, mayContinue, done),
  );
  disk.bytesMax = disk.bytesUsed;
  const supply = new SegmentSupply({
    disk,
    clock: turns,
    cluster: CLUSTER,
    limits: SMALL,
    spares: [],
    numberLast: 1,
    usedCount: 1,
    mayGrow: () => true,
    onReady: () => undefined,
    onFailed: (error) => assert.fail(error),
  });
  supply.createSpares();
  let isRemoved = false;
  supply.recycle(old, () => {
    isRemoved = true;
  });
  turns.run();
  assert.equal(isRemoved, true);
  assert.equal(supply.isDiskFull, true);
  disk.bytesMax = Number.POSITIVE_INFINITY;
  turns.advance(2 * SMALL.fullRetryMs);
  assert.equal(supply.isDiskFull, false);
  assert.equal(supply.spares.length, 2);
});

test("a log whose first segment finds no space does not open, and says so", () => {
  const disk = new MemoryDisk({ runLater: () => undefined, bytesMax: 1_000 });
  assert.throws(() => new Process(disk), { code: "DISK_FULL" });
});

test("a log that is closed while full closes, and what waited was never told", () => {
  const { log, told } = filled();
  const next = log.reopen();
  assert.equal(next.opened.groups.get(1)!.durable.accepted.length, told.length);
});

test("an entry that no segment can take is refused at once", () => {
  const log = new Process();
  assert.throws(() => log.write(1, accepted(1, B1, "x".repeat(SMALL.segmentBytes))), { code: "TOO_LARGE" });
  assert.equal(log.write(1, accepted(1, B1)), 1);
});

test("a rationed log gives back its reused segments, and grows only to record a trim", () => {
  const log = new Process();
  const { wal } = log.opened;
  const countSegments = (): number => (log.turns.run(), wal.bytes / SMALL.segmentBytes);
  for (let slot = 1; slot <= 40; slot++) log.write(1, accepted(slot, B1, "f".repeat(700)));
  wal.group(1).trim(40, FORMED);
  assert.ok(countSegments() > 3);
  while (countSegments() > 3) wal.allowGrowth(false);

  let slot = 40;
  while (log.write(1, accepted(slot + 1, B1, "f".repeat(700))) > 0) slot++;
  let ballot = B2;
  while (log.write(2, promised(ballot)) > 0) ballot += 1_024;
  assert.deepEqual([countSegments(), wal.isDiskFull, wal.hasFailedWrite], [3, true, false]);

  wal.group(1).trim(slot, FORMED);
  log.turns.run();
  assert.equal(wal.isDiskFull, false);
  const { groups, faults } = log.crash(LOSE_ALL).opened;
  assert.deepEqual([groups.get(1).durable.base, groups.get(2).durable.promised, faults], [slot, ballot, []]);
});

/** Three full segments. Groups 1 and 2 need the first, and group 3 needs the second. */
function usedUp() {
  const log = new Process();
  const { wal } = log.opened;
  const countSegments = (): number => (log.turns.run(), wal.bytes / SMALL.segmentBytes);
  const vote = (group: number, slot: number): boolean => log.write(group, accepted(slot, B1, "f".repeat(700))) > 0;
  wal.allowGrowth(false);
  vote(1, 1);
  for (let slot = 1; !wal.isDiskFull; slot++) vote(2, slot);
  for (let slot = 1; vote(3, slot);) slot++;
  for (let ballot = B2; log.write(4, promised(ballot)) > 0;) ballot += 1_024;
  assert.equal(countSegments(), 3);
  return { log, wal, countSegments };
}

test("a trim that frees no segment waits until the log may grow", () => {
  const { wal, countSegments } = usedUp();
  wal.group(1).trim(1, FORMED);
  assert.equal(countSegments(), 3);
  assert.ok(wal.group(1).liveBytes > 0);

  wal.allowGrowth(true);
  assert.ok(countSegments() > 3);
  assert.equal(wal.group(1).liveBytes, 0);
});

test("a group that takes no checkpoint does not keep the trims of others waiting", () => {
  const { wal, countSegments } = usedUp();
  wal.group(1).trim(1, FORMED);
  countSegments();
  assert.deepEqual([wal.isPinned(() => 0), wal.isPinned(() => Infinity)], [true, false]);
  assert.deepEqual(
    wal.findPinningGroups().map(({ group }) => group),
    [2],
  );
  const [oldest] = wal.paths;
  const { liveBytes } = wal.group(2);
  wal.freeOldestSegment();
  countSegments();
  assert.deepEqual([wal.paths.includes(oldest), wal.group(1).liveBytes, wal.group(2).liveBytes], [false, 0, liveBytes]);
});

test("a log that finds no space for the segment of a trim pauses between its attempts", () => {
  const { log, wal, countSegments } = usedUp();
  let attempts = 0;
  log.disk.fault = ({ kind }) => (kind === "create" && ++attempts < 100 ? { kind: "full", position: 0 } : null);
  wal.group(2).trim(1_000, FORMED);
  countSegments();
  log.turns.advance(3 * SMALL.fullRetryMs);
  assert.ok(attempts >= 2 && attempts <= 5, `${attempts} attempts`);

  log.disk.fault = () => null;
  log.turns.advance(2 * SMALL.fullRetryMs);
  assert.deepEqual([countSegments(), wal.group(2).liveBytes], [3, 0]);
});

test("a log that an earlier process has made longer than its ration gives back each segment that it frees", () => {
  const first = new Process();
  for (let slot = 1; slot <= 60; slot++) first.write(1, accepted(slot, B1, "f".repeat(700)));
  const log = first.reopen();
  const { wal } = log.opened;
  wal.allowGrowth(false);
  for (let slot = 61; !wal.isDiskFull; slot++) log.write(1, accepted(slot, B1, "f".repeat(700)));
  const bytesBefore = wal.bytes;
  wal.group(1).trim(wal.findPinningGroups()[0].slot, FORMED);
  log.turns.run();
  assert.equal(wal.bytes, bytesBefore - SMALL.segmentBytes);
});

test("a log that has taken a segment for a trim gives back the one that it frees", () => {
  const { wal, countSegments } = usedUp();
  wal.group(1).trim(1, FORMED);
  countSegments();
  wal.group(2).trim(1_000, FORMED);
  assert.deepEqual([countSegments(), wal.group(1).liveBytes, wal.group(2).liveBytes], [3, 0, 0]);
});

test("the votes of a group that is leaving do not make a trim wait", () => {
  const { wal, countSegments } = usedUp();
  wal.group(2).leave(0, FORMED, () => undefined);
  wal.group(1).trim(1, FORMED);
  assert.deepEqual([countSegments(), wal.group(2).hasLeft], [3, true]);
});
