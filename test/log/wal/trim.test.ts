import assert from "node:assert/strict";
import { test } from "node:test";
import { Trimmer } from "../../../packages/log/src/wal/trim.ts";

/**
 * Trims the segments 1 to 3, and returns the disk operations. The trimmer is called again while each one is under way.
 *
 * @param failedReads - the number of reads that fail at first.
 */
function trim(voteBytes: number, failedReads = 0): string {
  const trace: string[] = [];
  const pending: (() => void)[] = [];
  const begin = (what: string, end: () => void): void => {
    trace.push(what);
    assert.equal(pending.push(end), 1, `operations overlap: ${trace.join(", ")}`);
  };
  const vote = { slot: 1, segment: voteBytes === 0 ? 3 : 1 };
  const part = {
    facts: { factsIn: () => [] },
    index: {
      countLiveVotes: (segment: number) => ({ votes: Number(segment === vote.segment), bytes: voteBytes }),
      listLiveVotes: () => [vote],
      get: () => vote,
      forgetSegment: () => undefined,
    },
    appendAgain: (_segment: number, _votes: unknown, done: () => void) =>
      begin("append", () => {
        vote.segment = 3;
        done();
      }),
  };
  const segments = {
    oldest: 1,
    count: 3,
    read: (_votes: unknown, done: (error: Error | null, entries: unknown[]) => void) =>
      begin("read", () => done(failedReads-- > 0 ? new Error("damaged") : null, [{}])),
    remove(segment: number, done: (closed: number) => void): void {
      segments.oldest++;
      segments.count--;
      begin(`close ${segment}`, () => done(segment));
    },
  };
  const trimmer = new Trimmer({
    limits: { segmentBytes: 10_000, liveFractionMax: 0.1 },
    segments,
    parts: new Map([[1, part]]),
    recordOldestSegment: (recorded: () => void) => begin("record", recorded),
    recycle: (segment: number, done: (error: null) => void) => begin(`recycle ${segment}`, () => done(null)),
  } as never);
  for (trimmer.removeOldestIfUnneeded(); pending.length > 0; trimmer.removeOldestIfUnneeded()) pending.shift()!();
  return trace.join(", ");
}

const REMOVALS = "close 1, record, recycle 1, close 2, record, recycle 2";

test("segments are removed one at a time, oldest first, so that the log on disk never has a gap", () => {
  assert.equal(trim(0), REMOVALS);
});

test("a segment stays until its few needed votes are copied, also if a read fails at first", () => {
  assert.equal(trim(100), `read, append, ${REMOVALS}`);
  assert.equal(trim(100, 1), `read, read, append, ${REMOVALS}`);
  assert.equal(trim(1_000), "");
});
