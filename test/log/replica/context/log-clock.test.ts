import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { compose, encodeBatch } from "@quorate/machine";
import { MAJORITY, type Members, NO_BYTES } from "@quorate/paxos";
import { Applier } from "../../../../packages/log/src/replica/apply/applier.ts";
import { LogClock } from "../../../../packages/log/src/replica/context/log-clock.ts";
import { begun } from "../../../machine/begun.ts";
import { words } from "../../memory-cluster.ts";

const diskOf = (node: number): Members["voters"][number] => ({ node, incarnation: node * 11, zone: 0 });
const MEMBERS: Members = { voters: [1, 2, 3].map(diskOf), nonVoters: [], quorum: MAJORITY, leaseMs: 0 };

/** A replica that has applied one batch, in slot 5, and then a no-op of ballot 40. */
function follower(batch: { readonly origin: number; readonly logTimeMs: number }): {
  readonly logClock: LogClock;
  readonly applier: Applier;
  readonly startMs: () => number;
} {
  const applier = new Applier(
    begun(compose([words])),
    () => undefined,
    () => undefined,
  );
  for (const slot of [1, 2, 3, 4, 5, 6]) {
    const origin = slot === 5 ? batch.origin : slot < 5 ? 10 : 40;
    const kind = slot === 5 ? "batch" : "noop";
    const bytes = kind === "batch" ? encodeBatch(batch.logTimeMs, []) : NO_BYTES;
    applier.apply({ slot, ballot: 40, origin, anchored: true, kind, bytes });
  }
  const logClock = new LogClock(1, diskOf(1), new Map());
  return { logClock, applier, startMs: () => Math.floor(logClock.startLeading(40, applier, MEMBERS, 0)) };
}

/** A notice whose leader reads log time `logTimeMs` when its own clock shows 0. */
function noticeOf(ballot: number, openedTo: number, logTimeMs: number): LogClock["notice"] {
  return { group: 1, ballot, openedTo, logOffsetMs: logTimeMs, membersSlot: 0 };
}

describe("the log time of a new leader", () => {
  it("Continues from the last batch if no leader was heard.", () => {
    assert.equal(follower({ origin: 20, logTimeMs: 700 }).startMs(), 700);
  });

  it("Continues from the last report of the leader that wrote the last batch.", () => {
    const { logClock, startMs } = follower({ origin: 20, logTimeMs: 700 });
    logClock.hear(diskOf(2), noticeOf(20, 3, 500), 9_000);
    logClock.hear(diskOf(2), noticeOf(20, 3, 500), 8_000);
    assert.equal(startMs(), 9_500);
  });

  it("Continues from the last report of a later leader that had the last batch when it opened.", () => {
    const { logClock, startMs } = follower({ origin: 20, logTimeMs: 700 });
    logClock.hear(diskOf(2), noticeOf(20, 3, 500), 9_000);
    logClock.hear(diskOf(3), noticeOf(30, 5, 8_000), 100);
    assert.equal(startMs(), 8_100);
  });

  it("Never goes back behind the last batch.", () => {
    const { logClock, startMs } = follower({ origin: 20, logTimeMs: 700 });
    logClock.hear(diskOf(2), noticeOf(20, 3, 500), 100);
    assert.equal(startMs(), 700);
  });

  it("Ignores a leader that was replaced before the last batch, although its clock is ahead.", () => {
    const { logClock, startMs } = follower({ origin: 30, logTimeMs: 700 });
    logClock.hear(diskOf(2), noticeOf(20, 3, 500), 9_000);
    assert.equal(startMs(), 700);
  });

  it("Ignores a later leader that did not have the last batch, which a still later ballot chose.", () => {
    const { logClock, startMs } = follower({ origin: 20, logTimeMs: 700 });
    logClock.hear(diskOf(3), noticeOf(30, 4, 500), 9_000);
    assert.equal(startMs(), 700);
  });

  it("Ignores a replaced disk that led in the same ballot as its successor.", () => {
    const { logClock, startMs } = follower({ origin: 20, logTimeMs: 700 });
    logClock.hear({ node: 2, incarnation: 99 }, noticeOf(20, 3, 500), 9_000);
    assert.equal(startMs(), 700);
    logClock.hear(diskOf(2), noticeOf(20, 3, 500), 300);
    assert.equal(startMs(), 800);
  });

  it("Continues from a removed leader that had the last batch when it opened.", () => {
    const { logClock, startMs } = follower({ origin: 20, logTimeMs: 700 });
    logClock.hear(diskOf(4), noticeOf(30, 5, 500), 9_000);
    assert.equal(startMs(), 9_500);
  });

  it("Ignores the idle time of a deposed leader, although the next leader's first batch changed no revision.", () => {
    const { logClock, applier } = follower({ origin: 20, logTimeMs: 700 });
    const idleTime = { ...logClock.measure(applier, MEMBERS, 0), reachedMs: 9_000 };
    const deposed = new LogClock(1, diskOf(2), new Map([[1, idleTime]]));
    assert.equal(deposed.measure(applier, MEMBERS, 0).reachedMs, 9_000);
    const bytes = encodeBatch(logClock.startLeading(40, applier, MEMBERS, 0), []);
    applier.apply({ slot: 7, ballot: 40, origin: 40, anchored: true, kind: "batch", bytes });
    assert.equal(applier.composite.revision, idleTime.revision);
    assert.equal(Math.floor(deposed.startLeading(50, applier, MEMBERS, 0)), 700);
  });

  it("Continues from this replica's own earlier leadership.", () => {
    const { logClock, startMs } = follower({ origin: 20, logTimeMs: 700 });
    startMs();
    logClock.stopLeading(60_000);
    assert.equal(logClock.notice.ballot, 0);
    assert.equal(startMs(), 60_700);
  });
});

it("only a leader announces a membership, and its log time advances until it stops", () => {
  const { logClock, applier, startMs } = follower({ origin: 20, logTimeMs: 700 });
  const reachedAt = (nowMs: number): number => Math.floor(logClock.measure(applier, MEMBERS, nowMs).reachedMs);
  logClock.useMembership(3);
  assert.equal(logClock.notice.membersSlot, 0);
  startMs();
  logClock.useMembership(3);
  const { notice } = logClock;
  logClock.useMembership(3);
  assert.equal(logClock.notice, notice, "an unchanged notice is not announced again");
  assert.deepEqual([notice.membersSlot, reachedAt(100)], [3, 800]);
  logClock.stopLeading(200);
  logClock.stopLeading(5_000);
  assert.equal(reachedAt(5_000), 900);
});

it("a late report of an earlier leader is ignored, and so is one whose slots a later ballot has replaced", () => {
  const { logClock, startMs } = follower({ origin: 20, logTimeMs: 700 });
  logClock.hear(diskOf(3), noticeOf(30, 5, 1_000), 0);
  logClock.hear(diskOf(2), noticeOf(20, 3, 9_000), 0);
  assert.equal(startMs(), 1_000);
  for (const [ballot, expectedMs] of [
    [19, 700],
    [20, 9_000],
  ] as const) {
    const other = follower({ origin: 20, logTimeMs: 700 });
    other.logClock.hear(diskOf(2), noticeOf(ballot, 5, 9_000), 0);
    assert.equal(other.startMs(), expectedMs);
  }
});

it("an idle time counts only for the same revision and the same last batch", () => {
  const { logClock, applier } = follower({ origin: 20, logTimeMs: 700 });
  const idleTime = { ...logClock.measure(applier, MEMBERS, 0), reachedMs: 9_000 };
  const reachedWith = (fields: object): number =>
    new LogClock(1, diskOf(1), new Map([[1, { ...idleTime, ...fields }]])).measure(applier, MEMBERS, 0).reachedMs;
  assert.deepEqual([{}, { revision: 99 }, { batchMs: 600 }].map(reachedWith), [9_000, 700, 700]);
});
