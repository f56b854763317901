import assert from "node:assert/strict";
import { test } from "node:test";
import { getUnitHeader } from "../../../packages/log/src/wal/format.ts";
import { GroupCommit } from "../../../packages/log/src/wal/group-commit.ts";
import { LastWrites } from "../../../packages/log/src/wal/last-writes.ts";
import { Turns } from "../turns.ts";
import { accepted, promised, SMALL } from "./logs.ts";
import { keyOf, prepare } from "./segments.ts";

const WRITE_MS = 10;
const VOTE = accepted(1, 5);
const LONG_VOTE = accepted(1, 5, "x".repeat(600));

/**
 * A log in segment 1, which has room for `sectors` more sectors. `pass(ms)` returns what happened
 * meanwhile: a write is named by its number of records and its segment, such as `2 in 1` or `seal in 1`.
 */
function setUp({ sectors = 15, spares = 2, isDiskFull = false } = {}) {
  const turns = new Turns();
  const events = [];
  const disk = { error: null, isWriting: false };
  const segmentOf = (number, room) => {
    const writeThrough = (position, bytes, done) => {
      assert.ok(!disk.isWriting, "two writes at a time");
      disk.isWriting = true;
      const { isSeal, recordCount } = getUnitHeader(bytes, keyOf(number), (position / 512) * 504, 0);
      events.push(`${isSeal ? "seal" : recordCount} in ${number}`);
      turns.after(WRITE_MS, () => {
        disk.isWriting = false;
        done(disk.error);
      });
    };
    return { number, key: keyOf(number), contentBytes: (1 + room) * 504, file: { writeThrough } };
  };
  const supply = {
    spares,
    isDiskFull,
    demand: () => undefined,
    nextSegment(mayUseReserve) {
      if (supply.spares < (mayUseReserve ? 1 : 2)) return null;
      supply.spares--;
      return segmentOf(2, 15);
    },
  };
  const commit = new GroupCommit({
    clock: turns,
    limits: SMALL,
    supply,
    buffer: (bytes) => new Uint8Array(bytes),
    current: segmentOf(1, sectors),
    position: 504,
    unit: 0,
    oldestSegment: () => 1,
    lastWrites: new LastWrites(1),
    isShared: () => false,
    onRolled: () => undefined,
    onFailed: () => events.push("failed"),
  });
  const groups = [0, 1].map(() => ({ waitsForSpace: false, onCommitted: () => undefined }));
  const note = (event) => () => events.push(event);
  const append = (record, group = 0, onDurable = null) =>
    commit.append([
      { listener: groups[group], record, toWrite: record && prepare(record), makesSpace: false, onDurable },
    ]);
  const pass = (ms) => {
    turns.advance(ms);
    return events.splice(0).join(", ");
  };
  return { turns, disk, supply, commit, groups, note, append, pass };
}

test("the records of one turn share a unit, and so do those that come during its write", () => {
  const { turns, append, pass } = setUp();
  append(VOTE);
  append(VOTE);
  assert.equal(turns.pending, 1);
  assert.equal(pass(1), "2 in 1");
  for (let count = 0; count < 3; count++) append(VOTE);
  assert.equal(turns.pending, 0);
  assert.deepEqual([pass(WRITE_MS - 2), pass(1)], ["", "3 in 1"]);
});

test("a seal that becomes due during a write waits for the next idle time", () => {
  const { append, pass } = setUp();
  append(VOTE);
  pass(WRITE_MS + SMALL.sealMs - 1);
  append(VOTE);
  assert.deepEqual([pass(WRITE_MS + SMALL.sealMs - 1), pass(1)], ["1 in 1", "seal in 1"]);
});

test("a flush seals at once, is reported once, and leaves no timer", () => {
  const { turns, commit, note, append, pass } = setUp();
  append(VOTE);
  pass(50);
  append(VOTE);
  commit.flush(note("flushed"));
  assert.equal(pass(2 * WRITE_MS), "1 in 1, seal in 1, flushed");
  commit.segmentSupplyChanged();
  assert.deepEqual([pass(0), turns.next()], ["", false]);
});

test("afterWrite waits only for the write in progress", () => {
  const { commit, note, append, pass } = setUp();
  assert.equal(commit.afterWrite(note("too early")), false);
  append(VOTE);
  pass(1);
  assert.equal(commit.afterWrite(note("written")), true);
  assert.equal(pass(1_000), "written, seal in 1");
});

test("a closed log writes and reports nothing more, whatever it was doing", () => {
  for (const ms of [0, 1, 50]) {
    const { turns, commit, note, append, pass } = setUp();
    append(VOTE, 0, note("durable"));
    append(VOTE);
    if (ms > 0) pass(ms);
    commit.close();
    append(VOTE);
    commit.recordOldestSegment(note("recorded"));
    assert.deepEqual([pass(WRITE_MS), turns.next()], ["", false], `closed after ${ms} ms`);
  }
});

test("a write that finds no space is repeated, and a flush does not wait for it", () => {
  const { disk, commit, note, append, pass } = setUp();
  disk.error = { code: "DISK_FULL" };
  append(VOTE, 0, note("durable"));
  assert.deepEqual([pass(WRITE_MS), commit.waitsForSpace], ["1 in 1", true]);
  commit.flush(note("flushed"));
  assert.equal(pass(0), "flushed");
  disk.error = null;
  assert.deepEqual([pass(SMALL.fullRetryMs + WRITE_MS), commit.waitsForSpace], ["1 in 1, durable", false]);
});

test("while the next segment is being created, records, seals and a flush wait, and the reserve stays", () => {
  const { supply, commit, note, append, pass } = setUp({ sectors: 2, spares: 1 });
  append(VOTE);
  pass(50);
  append(LONG_VOTE);
  append(promised(6), 1);
  assert.equal(pass(1_000), "");
  commit.flush(note("flushed"));
  assert.equal(pass(1_000), "");
  supply.spares++;
  commit.segmentSupplyChanged();
  assert.equal(pass(100), "2 in 2, seal in 2, flushed");
});

for (const [what, scene, ballots, expected, sparesLeft] of [
  ["entries still use a spare segment", { sectors: 1, spares: 2 }, 0, "1 in 2", 1],
  ["entries wait, and leave the reserve", { sectors: 1, spares: 1 }, 0, "", 1],
  ["a ballot of another group uses the rest of the segment", { sectors: 1, spares: 1 }, 1, "1 in 1", 1],
  ["a ballot of another group uses the reserve if it must", { sectors: 0, spares: 1 }, 1, "1 in 2", 0],
] as const)
  test(`on a full disk, ${what}`, () => {
    const { supply, append, pass } = setUp({ ...scene, isDiskFull: true });
    append(LONG_VOTE);
    if (ballots > 0) append(promised(6), 1);
    assert.deepEqual([pass(50), supply.spares], [expected, sparesLeft]);
  });

test("a group that waits for space goes on when there is some, and holds up no flush until then", () => {
  const { supply, commit, groups, note, append, pass } = setUp({ sectors: 1, spares: 1, isDiskFull: true });
  append(LONG_VOTE);
  commit.flush(note("flushed"));
  assert.deepEqual([pass(50), groups[0].waitsForSpace], ["flushed", true]);
  Object.assign(supply, { spares: 2, isDiskFull: false });
  commit.segmentSupplyChanged();
  assert.deepEqual([pass(50), groups[0].waitsForSpace], ["1 in 2", false]);
});

test("a seal takes the last sector or a spare segment, but not the reserve", () => {
  for (const [sectors, spares, expected] of [
    [2, 1, "1 in 1, seal in 1"],
    [1, 2, "1 in 1, seal in 2"],
    [1, 1, "1 in 1"],
  ]) {
    const { append, pass } = setUp({ sectors, spares });
    append(VOTE);
    assert.equal(pass(1_000), expected);
  }
});

test("the oldest needed segment is recorded in the reserve if necessary, and waits if there is none", () => {
  const { supply, commit, note, pass } = setUp({ sectors: 0, spares: 0 });
  commit.recordOldestSegment(note("recorded"));
  assert.equal(pass(1_000), "");
  supply.spares++;
  commit.segmentSupplyChanged();
  assert.equal(pass(1_000), "seal in 2, recorded");
});
