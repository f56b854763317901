import assert from "node:assert/strict";
import { test } from "node:test";
import { QuorateError } from "@quorate/base";
import { LOSE_ALL } from "../../../packages/log/src/disk/memory-disk.ts";
import { segmentPath } from "../../../packages/log/src/wal/format.ts";
import { accepted, FORMED, Process, promised, SMALL } from "./logs.ts";

const FIRST = segmentPath(1);
const ROT = Buffer.alloc(512, 0xa5);

function createDamagedLog(): Process {
  const log = new Process();
  log.write(1, promised(7), accepted(1, 7));
  log.write(2, promised(9));
  log.write(1, accepted(2, 7));
  log.turns.advance(SMALL.sealMs);
  log.disk.overwrite(FIRST, 1024, ROT);
  return log;
}

test("a scrub finds nothing in a whole log, whose units may be longer than a chunk, and then one flipped bit", () => {
  const limits = { ...SMALL, segmentBytes: 1 << 20, unitBytesMax: 1 << 20 };
  const log = new Process(null, limits);
  for (const [index, bytes] of [100, 600_000, 200_000, 400_000].entries())
    log.write(1, accepted(index + 1, 7, "v".repeat(bytes)));
  assert.deepEqual(log.scrub(), []);
  const next = new Process(log.disk, limits);
  assert.deepEqual(next.scrub(), []);
  next.disk.flipBit(FIRST, 700_000, 0);
  assert.deepEqual(next.scrub(), [FIRST]);
});

test("a damaged segment is replaced from memory, and its file is not reused", () => {
  const log = createDamagedLog();
  assert.deepEqual(log.scrub(), [FIRST]);
  assert.deepEqual(
    log.disk.paths().filter((path) => Buffer.from(log.disk.bytes(path)).includes(ROT)),
    [],
  );
  const { faults, groups } = log.crash(LOSE_ALL).opened;
  assert.deepEqual(faults, []);
  assert.equal(groups.get(2)!.durable.promised, 9);
});

test("a power loss at any step of that replacement forgets nothing", () => {
  const log = createDamagedLog();
  log.opened.wal.beginScrub(() => undefined).step();
  while (log.turns.step()) {
    const disk = log.disk.copy();
    disk.crash(LOSE_ALL);
    const { groups, initialState } = new Process(disk).opened;
    const { promised, promisedLost } = groups.get(2)?.durable ?? initialState;
    assert.ok(promised === 9 || promisedLost);
    assert.equal(groups.get(1)!.durable.accepted.length, 2);
  }
  assert.equal(log.opened.wal.hasDamagedSegment, false);
});

test("a segment with an unreadable vote stays until a checkpoint covers it, and the log rests meanwhile", () => {
  const log = new Process();
  const { wal } = log.opened;
  for (let slot = 1; slot <= 12; slot++) log.write(1, accepted(slot, 7, "v".repeat(1_000)));
  log.disk.makeBlockUnreadable(FIRST, 4096);
  assert.deepEqual(log.scrub(), [FIRST]);
  const { unit } = wal;
  wal.freeOldestSegment();
  assert.deepEqual(log.scrub(), []);
  assert.equal(wal.unit, unit);
  assert.equal(wal.hasDamagedSegment, true);
  wal.group(1).trim(12, FORMED);
  log.turns.run();
  assert.equal(wal.hasDamagedSegment, false);
});

test("on a full disk, the log stays in a damaged segment instead of taking its reserve", () => {
  const log = new Process();
  const { wal } = log.opened;
  log.turns.run();
  log.disk.bytesMax = log.disk.bytesUsed;
  for (let slot = 1; !wal.isDiskFull; slot++) log.write(1, accepted(slot, 7, "v".repeat(1_000)));
  log.disk.overwrite(segmentPath(2), 512, ROT);
  log.scrub();
  assert.equal(wal.paths.at(-1), segmentPath(2));
  log.disk.bytesMax = Infinity;
  log.turns.advance(SMALL.fullRetryMs);
  assert.equal(wal.paths.at(-1), segmentPath(3));
});

test("a read that fails for a shortage is repeated, and is not damage", (t) => {
  const log = new Process();
  log.write(1, promised(7));
  const file = log.turns.finish((done) => log.disk.open(FIRST, done));
  const shortage = new QuorateError("OVERLOADED", "no memory", { outcome: "not-applied" });
  const fail = (_position, _bytes, done) => log.turns.later(() => done(shortage));
  const read = t.mock.method(Object.getPrototypeOf(file), "read", fail, { times: 2 });
  assert.deepEqual(log.scrub(), []);
  assert.equal(read.mock.callCount(), 2);
});
