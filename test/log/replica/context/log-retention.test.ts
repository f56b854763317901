import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { initialMembers, LOG_LIMITS } from "@quorate/log";
import type { MembershipEpoch } from "@quorate/paxos";
import { LogRetention } from "../../../../packages/log/src/replica/context/log-retention.ts";

const FORMED: MembershipEpoch = { members: initialMembers([1, 2, 3]), slot: 0, floor: 0 };
const { heldForMs, heldEntriesMax } = LOG_LIMITS;
const heldLogBytesMax = LOG_LIMITS.logBytesMax + LOG_LIMITS.heldLogBytesMax;

class Bench {
  readonly cuts: number[] = [];
  logBytes = 0;
  readonly store = { bytes: 0, durableTo: 0, isCold: true };
  awaited: number[] = [];
  totalSnapshotBytes = 0;
  diskFull = false;
  isLasting = true;
  readonly held = new LogRetention({
    log: { trim: (base) => this.cuts.push(base), liveBytes: 0 },
    limits: LOG_LIMITS,
    logBytes: () => this.logBytes,
    store: this.store,
    awaitedMembers: () => this.awaited,
    totalSnapshotBytes: () => this.totalSnapshotBytes,
    isDiskFull: () => this.diskFull,
    hasLastingShortage: () => this.isLasting,
  });

  checkpoint(slot: number): void {
    this.store.durableTo = slot;
    this.held.trim(slot, FORMED);
  }
}

describe("the log that is held back for peers", () => {
  it("Nobody needs anything: each checkpoint cuts the log at once.", () => {
    const bench = new Bench();
    bench.checkpoint(10);
    bench.checkpoint(20);
    assert.deepEqual(bench.cuts, [10, 20]);
  });

  it("What is above the snapshot that a peer takes stays, and goes checkpoint by checkpoint as it is given the entries.", () => {
    const bench = new Bench();
    bench.held.keepAbove(2, 10);
    for (const slot of [10, 20, 30, 40]) bench.checkpoint(slot);
    assert.deepEqual(bench.cuts, [10]);
    bench.held.keepAbove(2, 34);
    bench.held.turn(1);
    assert.deepEqual(bench.cuts, [10, 30]);
    bench.held.keepAbove(2, 60);
    bench.held.turn(2);
    assert.deepEqual(bench.cuts, [10, 30, 40]);
  });

  it("Of two peers, the one that is further behind decides.", () => {
    const bench = new Bench();
    bench.held.keepAbove(2, 25);
    bench.held.keepAbove(3, 15);
    for (const slot of [10, 20, 30]) bench.checkpoint(slot);
    assert.deepEqual(bench.cuts, [10]);
  });

  it("An offer holds the log above the snapshot, and does not move what a peer is being given.", () => {
    const bench = new Bench();
    bench.held.snapshotOffered(2, 10);
    bench.held.snapshotOffered(2, 20);
    bench.checkpoint(20);
    assert.deepEqual(bench.cuts, []);
  });

  it("A peer that asks for nothing any more holds nothing.", () => {
    const bench = new Bench();
    bench.held.keepAbove(2, 10);
    bench.checkpoint(20);
    bench.held.turn(heldForMs);
    assert.deepEqual(bench.cuts, []);
    bench.held.turn(heldForMs + 1);
    assert.deepEqual(bench.cuts, [20]);
    assert.equal(bench.held.earlyTrimCount, 0);
  });

  it("After a long transfer of a snapshot, the entries after it are kept for four times as long as the transfer took.", () => {
    const bench = new Bench();
    const transferMs = 10 * heldForMs;
    for (let nowMs = 0; nowMs <= transferMs; nowMs += heldForMs) {
      bench.held.turn(nowMs);
      bench.held.keepAbove(2, 10);
    }
    bench.checkpoint(20);
    bench.held.turn(5 * transferMs);
    assert.deepEqual(bench.cuts, []);
    bench.held.turn(5 * transferMs + 1);
    assert.deepEqual(bench.cuts, [20]);
  });

  it("A peer that got entries for a long time and then requests no more holds the log only for `heldForMs`.", () => {
    const bench = new Bench();
    const lastMs = 10 * heldForMs;
    for (let nowMs = 0; nowMs <= lastMs; nowMs += heldForMs) {
      bench.held.turn(nowMs);
      bench.held.keepAbove(2, 10 + nowMs / heldForMs);
    }
    bench.checkpoint(100);
    bench.held.turn(lastMs + heldForMs + 1);
    assert.deepEqual(bench.cuts, [100]);
  });

  it("A peer that would hold too many entries is given up, and counted; one that needs fewer is not.", () => {
    const bench = new Bench();
    bench.held.keepAbove(2, 10);
    bench.held.keepAbove(3, 500);
    bench.checkpoint(20);
    bench.checkpoint(10 + heldEntriesMax);
    assert.deepEqual([bench.cuts, bench.held.earlyTrimCount], [[], 0]);
    bench.checkpoint(11 + heldEntriesMax);
    assert.deepEqual([bench.cuts, bench.held.earlyTrimCount], [[20], 1]);
  });

  it("A log that takes too much of the disk is held for nobody, measured by the snapshot where that is large; nor is one on a full disk.", () => {
    for (const { logBytes, snapshotBytes, diskFull, isHeld } of [
      { logBytes: heldLogBytesMax, snapshotBytes: 0, diskFull: false, isHeld: true },
      { logBytes: heldLogBytesMax + 1, snapshotBytes: 0, diskFull: false, isHeld: false },
      { logBytes: heldLogBytesMax + 4, snapshotBytes: heldLogBytesMax / 4 + 1, diskFull: false, isHeld: true },
      { logBytes: 0, snapshotBytes: 0, diskFull: true, isHeld: false },
    ]) {
      const bench = new Bench();
      bench.held.keepAbove(2, 10);
      Object.assign(bench, { logBytes, diskFull });
      bench.store.bytes = snapshotBytes;
      bench.checkpoint(20);
      assert.deepEqual([bench.cuts, bench.held.earlyTrimCount], isHeld ? [[], 0] : [[20], 1]);
    }
  });

  it("A log of many groups keeps entries for peers at its target size, however large the snapshots are together.", () => {
    const totalSnapshotBytes = 10 * heldLogBytesMax;
    for (const [logBytes, cuts] of [
      [totalSnapshotBytes + LOG_LIMITS.heldLogBytesMax, []],
      [totalSnapshotBytes + LOG_LIMITS.heldLogBytesMax + 1, [20]],
    ] as const) {
      const bench = new Bench();
      bench.held.keepAbove(2, 10);
      Object.assign(bench, { logBytes, totalSnapshotBytes });
      bench.checkpoint(20);
      assert.deepEqual(bench.cuts, cuts);
    }
  });

  it("A snapshot that comes from a peer cuts the log, whoever it was held for.", () => {
    const bench = new Bench();
    bench.held.keepAbove(2, 10);
    bench.checkpoint(20);
    bench.held.snapshotInstalled(50, FORMED);
    bench.checkpoint(60);
    assert.deepEqual(bench.cuts, [50, 60]);
  });
});

it("a timer runs only while entries are kept for a peer", () => {
  const { held } = new Bench();
  assert.equal(held.dueMs, Infinity);
  held.keepAbove(2, 10);
  assert.ok(held.dueMs < heldForMs);
  held.turn(heldForMs + 1);
  assert.equal(held.dueMs, Infinity);
});

it("the log is not trimmed beyond the durable snapshot", () => {
  assert.throws(() => new Bench().held.trim(1, FORMED), /only up to a durable snapshot/);
});

it("a member that is too far behind does not take the entries from one that is not", () => {
  const bench = new Bench();
  bench.awaited = [2, 3];
  bench.held.noteApplied(3, 500);
  for (const slot of [20, 600, 11 + heldEntriesMax]) bench.checkpoint(slot);
  assert.deepEqual(bench.cuts, [20]);
});

it("a peer that was given up is counted once", () => {
  const bench = new Bench();
  bench.held.keepAbove(2, 10);
  bench.diskFull = true;
  for (const slot of [20, 30]) bench.checkpoint(slot);
  assert.equal(bench.held.earlyTrimCount, 1);
});

it("a checkpoint from before a snapshot from a peer cuts nothing afterwards", () => {
  const bench = new Bench();
  bench.held.keepAbove(2, 10);
  bench.checkpoint(20);
  bench.held.snapshotInstalled(50, FORMED);
  bench.held.turn(1);
  assert.deepEqual(bench.cuts, [50]);
});

it("in a passing shortage, a trim waits two seconds for a peer that fetches entries", () => {
  const bench = Object.assign(new Bench(), { diskFull: true, isLasting: false });
  bench.held.keepAbove(2, 10);
  bench.checkpoint(20);
  bench.held.turn(1_999);
  assert.deepEqual(bench.cuts, []);
  bench.held.turn(2_000);
  assert.deepEqual(bench.cuts, [20]);
});
