import assert from "node:assert/strict";
import { test } from "node:test";
import { EntryIntake } from "../../../../packages/log/src/replica/engine/entry-intake.ts";
import { assertCases, entryOf, OWN_BALLOT, PEER_BALLOT } from "../fakes.ts";

function intakeOf(log: string): EntryIntake {
  return new EntryIntake({
    hasWriteBacklog: () => log === "behind",
    isLogNearlyFull: () => log === "nearly full",
    isPaused: () => log === "paused",
    isTooFarAhead: () => log === "ahead",
  });
}

test("a log that is behind takes no batches, and a nearly full one only those that a new leader proposes again", () => {
  const reasonOf = ([log, kind, entry = {}]) =>
    intakeOf(log).findDropReason({ kind, ballot: PEER_BALLOT, entries: [entryOf(1, entry)] } as never);
  assertCases(reasonOf, [
    [["healthy", "accept"], null],
    [["behind", "accept"], "entries-above-backlog"],
    [["behind", "learn"], "entries-above-backlog"],
    [["behind", "promise"], null],
    [["behind", "accept", { kind: "noop" }], null],
    [["paused", "learn"], "entries-without-memory"],
    [["paused", "prepare"], null],
    [["ahead", "accept"], "entries-without-memory"],
    [["ahead", "learn"], null],
    [["nearly full", "accept"], "entries-without-space"],
    [["nearly full", "accept", { origin: OWN_BALLOT }], null],
    [["nearly full", "accept", { kind: "members" }], null],
    [["nearly full", "learn", { origin: OWN_BALLOT }], "entries-without-space"],
  ]);
});

test("the last request that had to wait for the disk is sent once, as soon as the disk has caught up", () => {
  let isBehind = true;
  const intake = new EntryIntake({ hasWriteBacklog: () => isBehind, isLogNearlyFull: () => false });
  const sent: number[] = [];
  for (const slot of [1, 2]) intake.sendFetch(0, () => sent.push(slot));
  intake.resumeFetch();
  assert.deepEqual(sent, []);
  isBehind = false;
  intake.resumeFetch();
  intake.resumeFetch();
  assert.deepEqual(sent, [2]);
});

test("a backlog that begins amid the answers to a fetch drops only large ones", () => {
  let isBehind = false;
  const never = () => false;
  const intake = new EntryIntake({ hasWriteBacklog: () => isBehind, isLogNearlyFull: never, isPaused: never });
  const reasonOf = (kind, bytes) =>
    intake.findDropReason({ kind, entries: [entryOf(1, { bytes: new Uint8Array(bytes) })] } as never);
  intake.sendFetch(0, () => undefined);
  isBehind = true;
  assert.equal(reasonOf("accept", 100), "entries-above-backlog");
  assert.equal(reasonOf("learn", 100), null);
  assert.equal(reasonOf("learn", 1 << 20), "entries-above-backlog");
});
