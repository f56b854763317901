/** The table of rule 65. Sizes are in MiB: a segment has 16, and the margin of one group 3. */
import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { balance, type SpaceAccount } from "../../../../packages/log/src/host/upkeep/space-account.ts";
import { reaches } from "../../../../packages/log/src/shortage.ts";

const MIB = 1 << 20;

/** One group with a reserve of its own, so that its snapshot counts 2.125 times. On 300 MiB, 117.2 MiB of it fit. */
const USUAL = {
  disk: 300,
  segments: 3,
  saved: 30,
  /** The entries in the log, and what they are known to have deleted. */
  logged: 0,
  deleted: 0,
  /** The part of the snapshot that is history. */
  history: 0,
  hasFailedWrite: false,
  hasFailedCheckpoint: false,
  hasOlderFiles: false,
  isLogExhausted: false,
  isLogPinned: false,
};

function accountOf(given: Partial<typeof USUAL>): SpaceAccount {
  const { disk, segments, saved, logged, deleted, history, ...troubles } = { ...USUAL, ...given };
  const dataBytes = Math.max(0, saved - deleted - history) * MIB;
  const historyBytes = history * MIB;
  return balance({
    capacityBytes: disk * MIB,
    logBytes: segments * 16 * MIB,
    oldLogBytes: (segments - 3) * 16 * MIB,
    segmentBytes: 16 * MIB,
    batchBytesMax: MIB,
    unwrittenBytesMax: 64 * MIB,
    groups: [{ hasRows: false, savedBytes: saved * MIB, nextBytes: (saved + logged) * MIB, dataBytes, historyBytes }],
    ...troubles,
  });
}

const PINNED_FILES = { hasFailedCheckpoint: true, hasOlderFiles: true };

const TABLE = [
  { what: "a large disk", disk: 1_000, state: "none" },
  { what: "a disk that cannot be measured", disk: Infinity, state: "none" },
  { what: "a large disk with a failed replica", disk: 1_000, isLogPinned: true, state: "none" },
  { what: "less slack than a pipeline takes", state: "low" },
  { what: "the most data that fits", saved: 117, state: "low" },
  { what: "entries that may be overwrites", segments: 7, logged: 60, state: "full, passing" },
  { what: "a long log that a snapshot covers", segments: 15, state: "full, passing" },
  { what: "an exhausted log that checkpoints free", saved: 110, isLogExhausted: true, state: "full, passing" },
  { what: "deletes that no checkpoint has saved yet", saved: 118, deleted: 5, state: "full, passing" },
  { what: "a history that can be shortened", saved: 118, history: 5, state: "full, passing" },
  { what: "a history that is as short as it gets", saved: 117.5, history: 0.375, state: "full" },
  { what: "too much data", saved: 118, state: "full" },
  { what: "too much data, and an exhausted log", saved: 118, isLogExhausted: true, state: "full" },
  { what: "too few deletes", saved: 118, deleted: 0.5, state: "full" },
  { what: "data that leaves next to nothing", saved: 117.15, logged: 0.1, state: "full" },
  { what: "a long log that a failed replica pins", segments: 15, isLogPinned: true, state: "full" },
  {
    what: "entries that would use most of the margin, unless they are overwrites",
    logged: 88.4,
    state: "strained, passing",
  },
  { what: "data in most of the margin", saved: 118.4, state: "strained" },
  { what: "entries that would use up the margin, unless they are overwrites", logged: 90, state: "overdrawn, passing" },
  { what: "a log in the space of a checkpoint, which may use a reserve", segments: 16, state: "overdrawn, passing" },
  { what: "a backup that pins files beside enough slack", ...PINNED_FILES, state: "low" },
  { what: "a backup that pins the space of a checkpoint", segments: 15, ...PINNED_FILES, state: "full, passing" },
  {
    what: "a backup that pins the space of the log",
    hasFailedWrite: true,
    hasOlderFiles: true,
    state: "overdrawn, passing",
  },
  { what: "a backup of too much data", saved: 118, ...PINNED_FILES, state: "full" },
  { what: "a failed checkpoint, whatever the figures say", hasFailedCheckpoint: true, state: "overdrawn" },
  { what: "data in the whole margin", saved: 119, state: "overdrawn" },
  { what: "a failed write, whatever the figures say", disk: 1_000, hasFailedWrite: true, state: "overdrawn" },
  { what: "an exhausted log that is pinned", isLogExhausted: true, isLogPinned: true, state: "overdrawn" },
  { what: "a snapshot that cannot be rewritten", saved: 127, state: "overdrawn, no checkpoint fits" },
  {
    what: "a log that leaves a checkpoint no space",
    segments: 16,
    hasFailedWrite: true,
    state: "overdrawn, no checkpoint fits",
  },
  { what: "a disk below three segments", disk: 40, saved: 0, state: "overdrawn, no checkpoint fits" },
];

for (const { what, state, ...given } of TABLE)
  test(`${state}: ${what}`, () => {
    const { shortage, checkpointsFit } = accountOf(given);
    const notes = [...(shortage.isPassing ? ["passing"] : []), ...(checkpointsFit ? [] : ["no checkpoint fits"])];
    assert.equal([shortage.level, ...notes].join(", "), state);
  });

const disks = fc.record({
  disk: fc.integer({ min: 40, max: 500 }),
  segments: fc.integer({ min: 3, max: 8 }),
  saved: fc.nat(200),
  logged: fc.nat(40),
  deleted: fc.nat(20),
  isLogPinned: fc.boolean(),
});
const RUNS = { numRuns: 5_000, seed: 1 };

test("writes wait only for checkpoints that are due, and that end the wait", () =>
  fc.assert(
    fc.property(disks, fc.boolean(), (given, hasGrown) => {
      const { shortage, bytesToRegain } = accountOf(given);
      if (!shortage.isPassing) return;
      assert.ok(bytesToRegain > 0);
      const saved = hasGrown ? given.saved + given.logged : Math.max(0, given.saved - given.deleted);
      const after = accountOf({ disk: given.disk, saved }).shortage;
      assert.ok(!after.isPassing);
      if (!hasGrown) assert.ok(!reaches(after, "full"));
    }),
    RUNS,
  ));

test("the space that the account asks for lets writes resume", () =>
  fc.assert(
    fc.property(disks, (given) => {
      const { shortage, bytesToAdd } = accountOf(given);
      if (!reaches(shortage, "full")) return;
      const after = accountOf({ ...given, disk: given.disk + bytesToAdd / MIB });
      assert.ok(!reaches(after.shortage, "full") && after.spareSegments > 0);
    }),
    RUNS,
  ));
