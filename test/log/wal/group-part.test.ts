import assert from "node:assert/strict";
import { test } from "node:test";
import { KEEP_ALL, readWrittenRecords } from "@quorate/log";
import { segmentPath } from "../../../packages/log/src/wal/format.ts";
import { entryBytesMax } from "../../../packages/log/src/wal/limits.ts";
import { accepted, FORMED, Process, promised, SMALL } from "./logs.ts";
import { keyOf } from "./segments.ts";

const slotsOf = (entries) => entries.map(({ slot }) => slot);

/** Writes records of group 2 until the log continues in another segment. */
function roll(log) {
  const { wal } = log.opened;
  const segmentsOf = () => Math.ceil(wal.bytesWritten / SMALL.segmentBytes);
  for (const before = segmentsOf(); segmentsOf() === before;) log.write(2, accepted(wal.unit, 5, "x".repeat(2_000)));
}

test("a read returns the entries that fit into bytesMax, but at least one", () => {
  const log = new Process();
  log.write(1, ...[1, 2, 3].map((slot) => accepted(slot, 5, "ten bytes!")));
  assert.deepEqual(
    [1, 19, 20].map((bytesMax) => log.read(1, 1, 3, bytesMax).length),
    [1, 1, 2],
  );
});

test("the largest allowed entry is written", () => {
  assert.equal(new Process().write(1, accepted(1, 5, "x".repeat(entryBytesMax(SMALL)))), 1);
});

test("each record repeats the highest ballot and slot so far", () => {
  const log = new Process();
  log.write(1, accepted(2, 5), promised(6), accepted(1, 7), accepted(3, 7));
  const { intact } = readWrittenRecords(keyOf(1), log.disk.bytes(segmentPath(1)));
  assert.deepEqual(
    intact.slice(1).map(({ summary }) => [summary.promised, summary.slotLast]),
    [
      [5, 2],
      [6, 2],
      [7, 2],
      [7, 3],
    ],
  );
});

test("leaving drops all earlier votes, also after a restart, but a copy of that record drops no later one", () => {
  const log = new Process();
  const { wal } = log.opened;
  log.write(1, accepted(3, 5));
  wal.group(1).leave(1, FORMED, () => undefined);
  log.turns.run();
  assert.deepEqual(new Process(log.disk).opened.groups.get(1).durable.accepted, []);
  roll(log);
  log.write(1, accepted(2, 5));
  wal.group(2).trim(wal.unit, FORMED);
  log.turns.run();
  assert.ok(!log.disk.paths().includes(segmentPath(1)));
  assert.deepEqual(slotsOf(log.read(1, 2, 3)), [2]);
  assert.deepEqual(slotsOf(log.crash(KEEP_ALL).opened.groups.get(1).durable.accepted), [2]);
});

test("a checkpoint that is tried again and again vouches once, so it does not fill the log", () => {
  const log = new Process();
  log.write(1, accepted(1, 7), accepted(2, 7));
  const vouch = (to: number): number => {
    log.opened.wal.group(1).vouchFor(1, to);
    log.turns.run();
    return log.opened.wal.unit;
  };
  const unit = vouch(1);
  assert.deepEqual([vouch(1), vouch(2)], [unit, unit + 1]);
});

test("the vouched slots count as chosen only if they reach up to the snapshot (rule 62)", () => {
  const log = new Process();
  log.write(1, ...[1, 2, 3].map((slot) => accepted(slot, 7)));
  const part = log.opened.wal.group(1);
  part.vouchFor(2, 3);
  log.turns.run();
  assert.deepEqual([part.findChosenAbove(3), part.findChosenAbove(4)], [1, 4]);
});

test("an entry that leaves the cache is freed only if it was released, and no reader has ever got it", () => {
  const length = 9_000;
  const log = new Process(null, { ...SMALL, segmentBytes: 1 << 17, unitBytesMax: 1 << 16, cacheBytesMax: 50_000 });
  const part = log.opened.wal.group(1);
  const vote = (slot: number, ballot = 5) => accepted(slot, ballot, String(slot % 10).repeat(length));
  const [released, kept, readBefore, readAfter, replaced] = [1, 2, 3, 4, 5].map((slot) => vote(slot));
  log.write(1, released, kept, readBefore, readAfter, replaced);
  log.read(1, 3, 3);
  for (const { entry } of [released, readBefore, readAfter]) part.release(entry);
  log.read(1, 4, 4);
  const replacing = vote(5, 6);
  log.write(1, replacing);
  part.release(replaced.entry);
  for (let slot = 6; slot <= 11; slot++) log.write(1, vote(slot));
  const records = [released, kept, readBefore, readAfter, replaced, replacing];
  assert.deepEqual(
    records.filter(({ entry }) => entry.bytes.buffer.detached),
    [released],
  );
  assert.deepEqual(log.read(1, 1, 1)[0].bytes, vote(1).entry.bytes);
});
