/** A node may go back to 0.4.0 until its upgrade is complete, so both must read each other's log. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { pathToFileURL } from "node:url";
import { segmentPath } from "../../packages/log/src/wal/format.ts";
import { accepted, BLOCKS, CLUSTER, FORMED, Process, promised, SMALL } from "../log/wal/logs.ts";
import { buildRelease, FIFTH_RELEASE, withoutHistory } from "./releases.ts";

const skip = withoutHistory(FIFTH_RELEASE);
const LIMITS = { ...SMALL, segmentBytes: 32 << 10, liveFractionMax: 0 };
const FIRST = segmentPath(1);

function importOld(path: string) {
  return import(pathToFileURL(join(buildRelease(FIFTH_RELEASE), "packages/log/dist", path)).href);
}

/** Its first segment has a witness in place of a seal at byte 4096, others behind records, and ends early. */
function createLog(): Process {
  const log = new Process(null, LIMITS);
  for (let slot = 1; slot <= 6; slot++) log.write(1, accepted(slot, 7));
  log.opened.wal.group(2).leave(3, FORMED, () => undefined);
  log.turns.advance(LIMITS.sealMs);
  for (let slot = 1; slot <= 20; slot++) log.write(3, accepted(slot, 9));
  log.disk.flipBit(FIRST, 0, 0);
  assert.deepEqual(log.scrub(), [FIRST]);
  log.disk.flipBit(FIRST, 0, 0);
  log.turns.advance(LIMITS.sealMs);
  return log;
}

test("0.4.0 reads a log with witnesses and a long seal, and may continue it", { skip }, async () => {
  const { openWal } = await importOld("wal/wal.js");
  const { disk } = createLog();
  const { groups } = new Process(disk, LIMITS).opened;
  for (let position = 4096; position < 4096 + 256; position += 8) {
    const damaged = disk.copy();
    damaged.flipBit(FIRST, position, 0);
    assert.deepEqual(new Process(damaged, LIMITS, CLUSTER, openWal).opened.groups, groups, `at ${position}`);
  }
  const old = new Process(disk, LIMITS, CLUSTER, openWal);
  assert.deepEqual(old.opened.faults, []);
  assert.deepEqual(old.opened.groups, groups);

  const promiseAt = old.opened.wal.bytesWritten - LIMITS.segmentBytes;
  old.write(1, promised(11));
  const next = new Process(old.disk, LIMITS);
  next.write(3, accepted(21, 9));
  next.disk.overwrite(segmentPath(2), promiseAt, Buffer.alloc(512, 0xa5));
  assert.equal(new Process(next.disk, LIMITS).opened.groups.get(1)!.durable.promised, 11);
});

test("the inspection of 0.4.0 finds no damage in such a log", { skip }, async () => {
  const { inspectSegment } = await importOld("inspect/inspect-segment.js");
  const { readContent, segmentOf } = await importOld("wal/segment.js");
  const { disk, turns } = createLog();
  const file = turns.finish((done) => disk.open(FIRST, done));
  const segment = segmentOf(CLUSTER, 1, file);
  const content = turns.finish((done) => readContent(segment, 0, segment.contentBytes, done));
  const fail = (offset: number, why: string) => assert.fail(`at ${offset}: ${why}`);
  assert.equal(inspectSegment(segment, content, false, () => undefined, fail, fail).seals, 1);
});

test("0.4.0 reads and continues a log of whole blocks, and the next release goes on with it", { skip }, async () => {
  const { openWal } = await importOld("wal/wal.js");
  const log = new Process(null, BLOCKS);
  for (let slot = 1; slot <= 12; slot++) log.write(1 + (slot % 2), accepted(slot, 7, "x".repeat(500 * slot)));
  log.turns.advance(BLOCKS.sealMs);
  const old = new Process(log.disk, BLOCKS, CLUSTER, openWal);
  assert.deepEqual(old.opened.faults, []);
  assert.deepEqual(old.opened.groups, new Process(log.disk, BLOCKS).opened.groups);

  old.write(1, promised(11));
  const next = new Process(old.disk, BLOCKS);
  next.write(2, promised(12));
  const { faults, groups } = next.reopen().opened;
  assert.deepEqual([faults, groups.get(1)!.durable.promised, groups.get(2)!.durable.promised], [[], 11, 12]);
});
