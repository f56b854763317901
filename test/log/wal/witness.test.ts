import assert from "node:assert/strict";
import { test } from "node:test";
import { LOSE_ALL } from "../../../packages/log/src/disk/memory-disk.ts";
import { segmentKey, segmentPath } from "../../../packages/log/src/wal/format.ts";
import { readWrittenRecords } from "../../../packages/log/src/wal/written-records.ts";
import { accepted, CLUSTER, FORMED, Process, promised, SMALL } from "./logs.ts";

const LIMITS = { ...SMALL, segmentBytes: 64 << 10, unitBytesMax: 16 << 10 };
const FIRST = segmentPath(1);
const BLOCK = 4096;
const [IDLE, LEFT, UNUSED] = [101, 102, 103];

/** Recovers a copy of the log with bad blocks. */
function recoverWithout(log: Process, position: number, bytes: number) {
  const disk = log.disk.copy();
  disk.overwrite(FIRST, position, Buffer.alloc(bytes, 0xa5));
  return new Process(disk, LIMITS).opened;
}

for (const { what, busyGroups, valueBytes, lostBytes, restarts } of [
  { what: "small writes", busyGroups: 1, valueBytes: 10, lostBytes: BLOCK, restarts: false },
  { what: "writes that span blocks", busyGroups: 1, valueBytes: 9_000, lostBytes: BLOCK, restarts: false },
  { what: "writes of many groups", busyGroups: 40, valueBytes: 10, lostBytes: BLOCK, restarts: false },
  { what: "long damage", busyGroups: 3, valueBytes: 900, lostBytes: 5 * BLOCK, restarts: false },
  { what: "restarts", busyGroups: 2, valueBytes: 3_000, lostBytes: BLOCK, restarts: true },
]) {
  test(`bad blocks before the last one cost idle groups nothing, and no group its promise: ${what}`, () => {
    let log = new Process(null, LIMITS);
    log.write(IDLE, promised(7), accepted(1, 7));
    log.write(UNUSED);
    log.opened.wal.group(LEFT).leave(3, FORMED, () => undefined);
    log.turns.run();
    for (let count = 0; log.opened.wal.bytesWritten < 10 * BLOCK; count++) {
      log.write(1 + (count % busyGroups), accepted(1 + count, 9 + count, "v".repeat(valueBytes)));
      if (restarts) log = new Process(log.disk, LIMITS);
    }
    log.write(1, promised(1_000));
    log.turns.advance(LIMITS.sealMs);
    const whole = recoverWithout(log, 0, 0).groups;
    for (let position = BLOCK; position + lostBytes < log.opened.wal.bytesWritten - 512; position += BLOCK) {
      const { groups, hasLostPromises } = recoverWithout(log, position, lostBytes);
      assert.equal(hasLostPromises, false, `at ${position}`);
      for (const group of [IDLE, LEFT, UNUSED]) assert.deepEqual(groups.get(group), whole.get(group));
      for (const [group, { durable }] of whole) assert.equal(groups.get(group)!.durable.promised, durable.promised);
    }
  });
}

const LAST_WRITERS: Record<string, (log: Process) => void> = {
  "has voted": (log) => log.write(2, accepted(1, 5)),
  "has promised nothing": (log) => log.write(2),
  "has left": (log) => log.opened.wal.group(2).leave(3, FORMED, () => undefined),
};

for (const [what, writeLast] of Object.entries(LAST_WRITERS)) {
  test(`a flipped bit in a witness that stands for a seal costs nothing, if the last writer ${what}`, () => {
    const log = new Process();
    for (let slot = 1; slot <= 6; slot++) log.write(1, accepted(slot, 7));
    writeLast(log);
    log.turns.advance(SMALL.sealMs);
    const { intact } = readWrittenRecords(segmentKey(CLUSTER, 1), log.disk.bytes(FIRST), BLOCK);
    assert.deepEqual(
      intact.map(({ record }) => "witness" in record),
      [true],
    );
    const whole = log.crash(LOSE_ALL).opened.groups;
    for (let position = BLOCK; position < BLOCK + 512; position += 4) {
      const disk = log.disk.copy();
      disk.flipBit(FIRST, position, 0);
      assert.deepEqual(new Process(disk).opened.groups, whole, `at ${position}`);
    }
  });
}
