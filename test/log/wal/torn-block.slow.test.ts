import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import type { MemoryDisk } from "../../../packages/log/src/disk/memory-disk.ts";
import { asReadOnly } from "../../../packages/log/src/disk/read-only.ts";
import { segmentPath } from "../../../packages/log/src/wal/format.ts";
import { entryBytesMax } from "../../../packages/log/src/wal/limits.ts";
import { openWal } from "../../../packages/log/src/wal/wal.ts";
import { IS_ABRIDGED } from "../../abridged.ts";
import { keyed } from "../power-losses.ts";
import { Turns } from "../turns.ts";
import { accepted, BLOCKS, CLUSTER, FORMED, Process, SMALL } from "./logs.ts";

const BLOCK = 4096;
const FIRST = segmentPath(1);

function destroyBlock(disk, path, block, isUnreadable = false) {
  const length = Math.min(BLOCK, disk.bytes(path).length - block * BLOCK);
  if (length <= 0) return;
  disk.overwrite(
    path,
    block * BLOCK,
    Uint8Array.from({ length }, (_, at) => keyed(block, at)),
  );
  if (isUnreadable) disk.makeBlockUnreadable(path, block * BLOCK);
}

/** Keeps each unsynced block or not. Most power cuts destroy one of them, and the others tear small sectors. */
function cutPower(disk, seed) {
  const unsynced = [];
  disk.crash(({ kind, path, sector }) => {
    if (kind === "sector") unsynced.push([path, sector >> 3]);
    if (seed % 5 === 0 && keyed(seed, sector) % 4 === 0) return keyed(sector, seed) % 512;
    return keyed(seed, path, sector >> 3) % 3 === 0 ? 0 : 512;
  });
  const victim = unsynced[keyed(seed) % unsynced.length];
  if (victim !== undefined && seed % 5 !== 0) destroyBlock(disk, ...victim, seed % 3 === 0);
}

/** Cuts the power while recovery makes its write number `count`, if it makes that many. */
function cutPowerInRecovery(disk, count, seed) {
  const turns = new Turns();
  const copy = disk.copy(turns.later);
  let writes = 0;
  copy.fault = ({ kind }) => {
    if (kind === "write") writes += 1;
    return null;
  };
  const limits = { ...BLOCKS, readRetryMs: 0 };
  const options = { disk: copy, clock: turns, cluster: CLUSTER, limits, openSlots: 16, coveredTo: () => 0 };
  openWal({ ...options, onFailed: assert.ifError }, assert.ifError);
  for (let isBusy = true; isBusy;) isBusy = writes < count && turns.step();
  cutPower(copy, seed);
  return copy;
}

const start = (disk, limits = BLOCKS) => new Process(disk, { ...limits, readRetryMs: 0 });
const slotsOf = (log, group = 1) => log.opened.groups.get(group).durable.accepted.map(({ slot }) => slot);

function createLog(...lengths) {
  const log = start(null);
  for (const [index, length] of lengths.entries()) log.write(1, accepted(index + 1, 7, "x".repeat(length)));
  return log;
}

test("power cuts that destroy the block being written cost no acknowledged vote, and never look like damage", async () => {
  const write = fc.record({ group: fc.integer({ min: 1, max: 2 }), length: fc.constantFrom(10, 3500, 5000, 10_000) });
  const life = fc.record({
    writes: fc.array(write, { maxLength: 6 }),
    last: fc.oneof(write, fc.constant("seal")),
    steps: fc.integer({ min: 1, max: 3 }),
    cutsInRecovery: fc.array(fc.integer({ min: 1, max: 3 }), { maxLength: 2 }),
    seed: fc.nat(),
  });
  const property = fc.property(fc.array(life, { minLength: 1, maxLength: 5 }), (lives) => {
    let log = start(null);
    let slot = 0;
    const acknowledged = [];
    const append = ({ group, length }) => {
      const vote = accepted(++slot, 7, "x".repeat(length));
      log.opened.wal.group(group).append([vote], () => acknowledged.push([group, vote.entry.slot]));
    };
    for (const { writes, last, steps, cutsInRecovery, seed } of lives) {
      for (const each of writes) {
        append(each);
        log.turns.run();
      }
      if (last === "seal") log.opened.wal.close(assert.ifError);
      else append(last);
      for (let step = 0; step < steps; step++) log.turns.step();
      const unit = log.opened.wal.unit;
      let { disk } = log;
      cutPower(disk, seed);
      for (const [index, count] of cutsInRecovery.entries()) disk = cutPowerInRecovery(disk, count, keyed(seed, index));
      log = start(disk);
      assert.deepEqual(log.opened.faults, []);
      assert.ok(log.opened.wal.unit >= unit);
      for (const [group, told] of acknowledged) assert.ok(slotsOf(log, group).includes(told), `slot ${told} is lost`);
    }
  });
  await fc.assert(property, { numRuns: IS_ABRIDGED ? 20 : 60 });
});

test("the first write of a log may be torn too", () => {
  const { disk } = start(null);
  destroyBlock(disk, FIRST, 0);
  assert.deepEqual(start(disk).opened.faults, []);
});

test("with sectors of 512 bytes, the same power cut destroys acknowledged votes", () => {
  const log = start(null, SMALL);
  for (const slot of [1, 2]) log.write(1, accepted(slot, 7));
  destroyBlock(log.disk, FIRST, 0);
  assert.equal(start(log.disk, SMALL).opened.hasLostPromises, true);
});

test("a start writes no block that has an acknowledged record", () => {
  const { disk } = createLog(10, 5000);
  const written = [];
  const watch = (options, done) => {
    options.disk.fault = ({ kind, path, position }) => {
      if (kind === "write" && path === FIRST) written.push(position / BLOCK);
      return null;
    };
    openWal(options, done);
  };
  new Process(disk, BLOCKS, CLUSTER, watch).write(1, accepted(3, 7));
  assert.deepEqual(written, [3]);
});

test("a start writes the last unit again if a failed sync has left it only in the page cache", () => {
  const log = createLog(10);
  log.disk.fault = ({ kind }) => (kind === "sync" ? { kind: "error", position: 0 } : null);
  log.write(1, accepted(2, 7));
  const next = start(log.disk);
  assert.deepEqual(slotsOf(next), [1, 2]);
  assert.deepEqual(slotsOf(next.crash(() => 0)), [1, 2]);
});

test("any one block of the last unit is rebuilt from its parity, also without writing", () => {
  const readOnly = (options, done) => openWal({ ...options, disk: asReadOnly(options.disk), onFailed() {} }, done);
  for (const block of [1, 2, 3, 4]) {
    const { disk } = createLog(10, 10_000);
    destroyBlock(disk, FIRST, block);
    for (const log of [start(disk), new Process(disk, BLOCKS, CLUSTER, readOnly)]) {
      assert.deepEqual(log.opened.faults, [], `block ${block}`);
      assert.deepEqual(slotsOf(log), [1, 2], `block ${block}`);
    }
  }
});

test("a synced unit that cannot be rebuilt is reported as lost", () => {
  const { disk } = createLog(10, 10);
  for (const block of [1, 2]) destroyBlock(disk, FIRST, block);
  assert.equal(start(disk).opened.hasLostPromises, true);
});

test("a node that has changed to small sectors reports the loss of its first block of them", () => {
  const small = { ...BLOCKS, physicalSectorBytes: 512 };
  const log = start(createLog(10).disk, small);
  log.write(1, accepted(2, 7));
  destroyBlock(log.disk, FIRST, 1);
  assert.equal(start(log.disk, small).opened.hasLostPromises, true);
});

test("a synced unit is reported as lost although a torn unit behind it was cut off", () => {
  const log = createLog(10, 10);
  log.opened.wal.group(1).append([accepted(3, 7, "x".repeat(5000))], () => undefined);
  log.turns.step();
  const next = log.crash(({ sector }) => (sector < 24 ? 512 : 0));
  assert.deepEqual(slotsOf(next), [1, 2]);
  destroyBlock(next.disk, FIRST, 1);
  assert.equal(start(next.disk).opened.hasLostPromises, true);
});

test("a bad sector in a torn unit does not erase the earlier units of its block", () => {
  const before = start(null, { ...BLOCKS, physicalSectorBytes: 512 });
  before.write(1, accepted(1, 7));
  const log = start(before.disk);
  log.opened.wal.group(1).append([accepted(2, 7, "x".repeat(5000))], () => assert.fail("the unit is torn"));
  log.turns.step();
  log.disk.crash(({ sector }) => (sector < BLOCK / 512 ? 512 : 0));
  log.disk.overwrite(FIRST, BLOCK - 512, new Uint8Array(512).fill(0xa5));
  assert.deepEqual(slotsOf(start(log.disk)), [1]);
});

test("a lost first unit of a segment is reported, although the segment before has a block left", () => {
  const log = createLog(...Array.from({ length: 10 }, () => 10));
  destroyBlock(log.disk, segmentPath(2), 0);
  log.disk.flipBit(segmentPath(2), BLOCK + 600, 0);
  assert.equal(start(log.disk).opened.hasLostPromises, true);
});

test("the records of a padded unit survive damage to its header", () => {
  const log = createLog(10, 10, 10);
  log.disk.flipBit(FIRST, BLOCK + 8, 0);
  const next = start(log.disk);
  assert.deepEqual([slotsOf(next), next.opened.hasLostPromises], [[1, 2, 3], false]);
});

test("a log may change its layout at each start, and the largest entry fits in a segment of any size", () => {
  for (const segmentBytes of [3584, 8192, 12_800]) {
    let disk: MemoryDisk | null = null;
    for (const [index, physicalSectorBytes] of [512, 4096, 4096, 512, 4096].entries()) {
      const limits = { ...BLOCKS, segmentBytes, physicalSectorBytes, liveFractionMax: 0 };
      const log = start(disk, limits);
      log.write(1, accepted(2 * index + 1, 7));
      log.write(1, accepted(2 * index + 2, 7, "x".repeat(entryBytesMax(limits))));
      log.opened.wal.group(2).trim(index + 1, FORMED);
      log.turns.advance(limits.sealMs);
      assert.deepEqual(log.scrub(), []);
      disk = log.disk;
    }
    const log = start(disk);
    assert.deepEqual([log.opened.faults, slotsOf(log).length], [[], 10]);
  }
});
