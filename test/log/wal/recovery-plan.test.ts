/** What recovery reads, concludes and writes, for logs that are built unit by unit. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { getSegmentHeader, segmentPath } from "../../../packages/log/src/wal/format.ts";
import { recover } from "../../../packages/log/src/wal/recovery.ts";
import { findWrittenEnd } from "../../../packages/log/src/wal/sector-stamp.ts";
import { createHeaderSector } from "../../../packages/log/src/wal/segment.ts";
import { durableStatesOf } from "../../../packages/log/src/wal/wal.ts";
import { failing } from "../disk/files.ts";
import { accepted, CLUSTER } from "./logs.ts";
import { contentOf, damage, diskWith, keyOf, SECTORS, segmentFile, unwrite } from "./segments.ts";

const OPEN_SLOTS = 2;

/** A segment whose units have one sector each, with a vote for the slot of their own number. */
const votes = (segment, units, oldest = 1) =>
  segmentFile(
    segment,
    units.map((unit) => [unit, accepted(unit, 5)]),
    oldest,
  );

function recovered(files, prepare = (_disk) => undefined) {
  const { turns, disk, operations } = diskWith(files);
  prepare(disk);
  const recovery = turns.finish((done) =>
    recover({ disk, cluster: CLUSTER, openSlots: OPEN_SLOTS, coveredTo: () => 0 }, done),
  );
  const { accepted: entries = [], faulty } = durableStatesOf(recovery).groups.get(1)?.durable ?? {};
  const only = (pattern) => operations.filter((operation) => pattern.test(operation));
  return {
    ...recovery,
    disk,
    faulty,
    slots: entries.map(({ slot }) => slot),
    whys: recovery.faults.map(({ why }) => why),
    reads: only(/^read/),
    changes: only(/^(?:write|sync|remove)/),
  };
}

test("a stale segment is not read, and is removed last", () => {
  const { slots, changes } = recovered({ 1: votes(1, [1]), 2: votes(2, [2], 2) });
  assert.deepEqual([slots, changes], [[2], ["write 2 at 512", "sync 2", "remove 1"]]);
});

for (const kind of ["list", "open", "read", "write"])
  test(`an error of ${kind} that is no damage ends the recovery, and no stale segment is removed`, () => {
    let failed;
    const fail = (disk) => {
      failed = disk;
      disk.fault = failing("full", kind);
    };
    assert.throws(() => recovered({ 1: votes(1, [1]), 2: votes(2, [2], 2) }, fail), { code: "DISK_FULL" });
    assert.equal(failed.paths().length, 2);
  });

test("a header in which either hash of the cluster differs belongs to another cluster", () => {
  for (const hash of ["clusterLow", "clusterHigh"]) {
    const file = votes(1, [1]);
    file.set(createHeaderSector({ ...keyOf(1), [hash]: 7 }, file.length));
    assert.throws(() => recovered({ 1: file }), { code: "WRONG_CLUSTER" });
  }
});

test("a header that is damaged, or is that of another segment, is reported and written again", () => {
  const misplaced = votes(1, [1, 2]);
  misplaced.set(createHeaderSector(keyOf(2), misplaced.length));
  for (const [file, expected] of [
    [damage(unwrite(segmentFile(1, [[1, accepted(1, 5, "x".repeat(600))]]), 2), 0), ["write 1", "sync 1"]],
    [damage(votes(1, [1, 2]), 0), ["write 1", "write 1 at 1024", "sync 1"]],
    [misplaced, ["write 1", "write 1 at 1024", "sync 1"]],
  ]) {
    const { whys, changes, disk } = recovered({ 1: file });
    const { isIntact, segment } = getSegmentHeader(disk.durableContent(segmentPath(1)));
    assert.deepEqual([whys, changes, isIntact, segment], [["the header of the segment is damaged"], expected, true, 1]);
  }
});

test("a unit whose number was used before is ignored", () => {
  const file = segmentFile(1, [
    [1, accepted(1, 5)],
    [1, accepted(9, 5)],
    [2, accepted(2, 5)],
  ]);
  assert.deepEqual(recovered({ 1: file }).slots, [1, 2]);
});

test("one unit with a damaged header costs nothing, within a segment and at the end of one", () => {
  for (const files of [{ 1: damage(votes(1, [1, 2, 3]), 2) }, { 1: damage(votes(1, [1, 2]), 2), 2: votes(2, [3]) }]) {
    const { slots, faulty, whys, mayMissGroups } = recovered(files);
    assert.deepEqual(
      [slots, faulty, whys, mayMissGroups],
      [[1, 2, 3], [], ["a header is damaged; its records are whole"], false],
    );
  }
});

test("a gap over two segments is one fault, keeps its intact records, and may hide a vote per 64 bytes", () => {
  const files = { 1: votes(1, [1]), 2: damage(votes(2, [2, 3]), 2), 3: damage(votes(3, [4, 5]), 1), 4: votes(4, [6]) };
  const { slots, faults, slotsBeyondLast, changes } = recovered(files);
  assert.deepEqual(changes, ["write 4 at 512", "sync 4"]);
  assert.deepEqual(slots, [1, 2, 3, 4, 5, 6]);
  assert.deepEqual(faults, [
    { file: segmentPath(3), offset: 512, why: "up to 2 write unit(s) that were synced cannot be read" },
  ]);
  assert.equal(slotsBeyondLast, OPEN_SLOTS + Math.ceil(((SECTORS - 2 + 1) * 504) / 64));
});

test("units that are missing at the very beginning of the log are found", () => {
  for (const files of [
    { 1: votes(1, [3]), 2: votes(2, [4]), 3: votes(3, [5]) },
    { 1: votes(1, []), 2: votes(2, [3]) },
  ])
    assert.deepEqual(recovered(files).whys, ["up to 2 write unit(s) that were synced cannot be read"]);
});

test("a last unit with a damaged header is read, keeps its number and place, and nothing is repaired", () => {
  const { slots, lastUnitNumber, position, mayMissGroups, changes } = recovered({ 1: damage(votes(1, [1, 2]), 2) });
  assert.deepEqual([slots, lastUnitNumber, position, mayMissGroups, changes], [[1, 2], 2, 3 * 504, false, []]);
});

test("after a corrupt end in a later segment, the log continues there, and doubts only slots that were not chosen", () => {
  const first = segmentFile(1, [[1, accepted(1, 5), { kind: "chosen", slot: 1 }]]);
  const second = segmentFile(2, [[2, accepted(2, 5), { kind: "chosen", slot: 2 }]]);
  const { segments, position, lastUnitNumber, whys, faulty } = recovered({
    1: first,
    2: damage(second, 1),
    3: votes(3, []),
  });
  assert.deepEqual([segments.length, position, lastUnitNumber, whys.length, faulty[0]], [2, 2 * 504, 2, 1, 2]);
});

test("a torn last unit is cut off together with a stray of an earlier place that lies behind it", () => {
  const file = unwrite(
    segmentFile(1, [
      [1, accepted(1, 5)],
      [2, accepted(2, 5, "x".repeat(600))],
    ]),
    3,
  );
  file.copyWithin(4 * 512, 512, 1_024);
  const { slots, faults, position, lastUnitNumber, disk } = recovered({ 1: file });
  assert.deepEqual([slots, faults, position, lastUnitNumber], [[1], [], 2 * 504, 1]);
  assert.equal(findWrittenEnd(contentOf(disk.durableContent(segmentPath(1))).sectors, 504), position);
});

test("a corrupt end casts no doubt on the slots that were chosen before it", () => {
  const file = segmentFile(1, [
    [1, accepted(1, 5), { kind: "chosen", slot: 1 }],
    [2, accepted(2, 5)],
  ]);
  assert.equal(recovered({ 1: damage(damage(file, 2), 2, 96) }).faulty[0], 2);
});
