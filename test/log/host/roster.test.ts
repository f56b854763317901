import assert from "node:assert/strict";
import { test } from "node:test";
import { initialMembers, type MemoryDisk, WAL_DEFAULTS } from "@quorate/log";
import { Turns } from "../turns.ts";
import { breakDisk, mendDisk } from "./fakes.ts";
import { LoneHost } from "./lone-host.ts";

const ROSTER = "wal/roster.new";
const SEGMENT = "wal/0000000000000001.seg";
/** With a second member, a replica that has lost promises starts all the same. */
const members = { ...initialMembers([1]), nonVoters: [{ node: 2, incarnation: 7, zone: 0 }] };

/** The damaged segment stays, because the log does not fill it. */
const ROOMY = { walLimits: { ...WAL_DEFAULTS, segmentBytes: 256 << 10, unitBytesMax: 16 << 10 } };

const votes = (node: LoneHost, group: number): boolean => !node.open(group, { members }).state().damage.abstains;

/** Destroys the first `bytes` of the log, except for the header of its segment. */
function loseRecords(disk: MemoryDisk, bytes: number): void {
  for (let at = 512; at < bytes; at += 8) disk.flipBit(SEGMENT, at, 0);
}

/** Returns a node that has lost every record of group 2. Group 3 has later records. */
function startDamaged(spoil: (disk: MemoryDisk) => void = () => undefined): LoneHost {
  const first = new LoneHost(ROOMY);
  first.open(2, { members });
  first.clock.advance(2_000);
  // After a start with any damage, no witness covers the earlier records.
  const second = first.restart((disk) => disk.flipBit(SEGMENT, 0, 0), ROOMY);
  const { walBytesWritten } = first.host.status();
  second.open(3, { members });
  second.clock.advance(2_000);
  return second.restart((disk) => {
    loseRecords(disk, walBytesWritten);
    spoil(disk);
  });
}

test("a damaged disk votes in new groups, but not in one whose records are all lost, also after a restart", () => {
  const node = startDamaged();
  assert.deepEqual([votes(node, 2), votes(node, 3), votes(node, 4)], [false, true, true]);
  const next = node.restart();
  assert.deepEqual([votes(next, 2), votes(next, 4), votes(next, 5)], [false, true, true]);
});

test("without a readable roster, a damaged disk votes in no new group, and writes no roster", () => {
  for (const spoil of [
    (disk: MemoryDisk) => disk.deleteDurably(ROSTER),
    (disk: MemoryDisk) => disk.flipBit(ROSTER, 20, 0),
  ]) {
    const node = startDamaged(spoil);
    assert.deepEqual([votes(node, 3), votes(node, 4), node.host.status().votesInNewGroups], [true, false, false]);
    assert.equal(votes(node.restart(), 2), false);
  }
});

test("a crash at any moment of its first start costs a new group no vote on a damaged disk", () => {
  for (let steps = 0, isOpen = false; !isOpen; steps++) {
    const node = startDamaged();
    node.clock.run();
    const clock = new Turns();
    let copy: MemoryDisk | undefined;
    let left = steps;
    node.disk.fault = () => {
      if (left-- === 0) copy = node.disk.copy(clock.later);
      return null;
    };
    node.open(4, { members });
    isOpen = copy === undefined;
    if (copy !== undefined) assert.ok(votes(new LoneHost({ seed: 9 }, clock, copy), 4), `after ${steps} operations`);
  }
});

test("a full disk has no roster until it has space for one with the new group", () => {
  const node = new LoneHost();
  node.open(2);
  breakDisk(node.disk, "create", ROSTER, "full");
  node.open(3);
  assert.equal(node.disk.paths().includes(ROSTER), false);
  mendDisk(node.disk);
  node.clock.advance(10_000);
  assert.equal(node.disk.paths().includes(ROSTER), true);
});
