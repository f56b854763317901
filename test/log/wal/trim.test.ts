import assert from "node:assert/strict";
import { test } from "node:test";
import { Trimmer } from "../../../packages/log/src/wal/trim.ts";
import { SlotIndex } from "../../../packages/log/src/wal/slot-index.ts";
import { Turns } from "../turns.ts";
import { entry, SMALL } from "./logs.ts";

/**
 * A trimmer of the segments 1 to 3, whose groups have one vote each in segment 1. Each slow step takes
 * a turn. `run` returns the steps, and calls the trimmer again while each of them is under way.
 */
function setUp(payloadBytes: readonly number[], results = {}) {
  const turns = new Turns();
  const steps = [];
  const step = (name, done) => {
    steps.push(name);
    turns.later(done);
  };
  const parts = payloadBytes.map((bytes, group) => {
    const index = new SlotIndex();
    index.markDurable(index.add(entry(7, 5, "x".repeat(bytes))), 1, 0);
    const appendAgain = (_from, votes, moved) =>
      step("copy", () => {
        for (const { indexed } of votes) index.markDurable(indexed, 3, 0);
        moved();
      });
    return { group, index, trimmingTo: 0, facts: { factsIn: () => [] }, appendAgain };
  });
  const segments = {
    count: 3,
    oldest: 1,
    read: (_group, votes, done) => step("read", () => done(...(results.reads?.shift() ?? [null, votes]))),
    remove(number, done) {
      segments.oldest++;
      segments.count--;
      step(`close ${number}`, () => done({ number }));
    },
  };
  const trimmer = new Trimmer({
    limits: SMALL,
    segments,
    parts: new Map(parts.entries()),
    recordOldestSegment: (done) => step("record", done),
    recycle: (closed, done) => step(`recycle ${closed.number}`, () => done(results.recycle ?? null)),
    onFailed: () => steps.push("failed"),
  });
  const run = (method = "removeOldestIfUnneeded") => {
    do trimmer[method]();
    while (turns.step());
    return steps.splice(0).join(", ");
  };
  return { turns, steps, parts, trimmer, run };
}

const REMOVALS = "close 1, record, recycle 1, close 2, record, recycle 2";

test("segments are removed one at a time, oldest first, so that the log on disk never has a gap", () => {
  assert.equal(setUp([]).run(), REMOVALS);
});

test("a segment stays until its needed votes are copied, also if a read fails or misses one at first", () => {
  for (const read of [
    [new Error("damaged"), [{}]],
    [null, []],
  ])
    assert.equal(setUp([10], { reads: [read] }).run(), `read, read, copy, ${REMOVALS}`);
});

test("votes are copied if they take at most liveFractionMax of the segment, or on request", () => {
  const payloadBytesMax = SMALL.liveFractionMax * SMALL.segmentBytes - 5 * 64;
  assert.equal(setUp([payloadBytesMax]).run(), `read, copy, ${REMOVALS}`);
  const { trimmer, run } = setUp([payloadBytesMax + 1]);
  assert.deepEqual([run(), trimmer.findPinningGroups()], ["", [{ group: 0, slot: 7 }]]);
  assert.equal(run("freeOldest"), `read, copy, ${REMOVALS}`);
});

test("the votes of several groups are copied once each, before the segment is removed", () => {
  assert.equal(setUp([10, 10]).run(), `read, read, copy, copy, ${REMOVALS}`);
});

test("a segment stays while a newer vote for one of its slots is being written", () => {
  const { parts, run } = setUp([10]);
  parts[0].index.add(entry(7, 6, ""));
  assert.equal(run(), "");
});

test("a failure to reuse the file is reported, unless the log is closed, which stops a removal at any step", () => {
  const all = ["read", "copy", "close 1", "record", "recycle 1", "failed"];
  for (let taken = 0; taken <= all.length; taken++) {
    const { turns, steps, trimmer, run } = setUp([10], { recycle: new Error("input/output error") });
    if (taken > 0) trimmer.removeOldestIfUnneeded();
    while (steps.length < taken && turns.step());
    trimmer.close();
    assert.equal(run(), all.slice(0, taken).join(", "));
  }
});

test("if the read of one group fails, the next attempt waits until the other groups have ended", () => {
  const { run } = setUp([10, 10], { reads: [[new Error("damaged"), []]] });
  assert.equal(run(), `read, read, copy, read, copy, ${REMOVALS}`);
});
