import type { Ballot } from "../ballot.ts";
import type { Core } from "../core.ts";
import { type Entry, NO_BYTES } from "../entry.ts";
import type { LogEnd, LogTail } from "./takeover.ts";

/** Describes the votes of a replica above its chosen slots. */
export function readTail({ learner: { chosenTo }, acceptor: { promised }, votes }: Core): LogTail {
  const runs: { slotTo: number; readonly ballot: Ballot }[] = [];
  for (let slot = chosenTo + 1; slot <= votes.lastSlot; slot++) {
    const ballot = votes.get(slot)?.ballot ?? 0;
    if (runs.at(-1)?.ballot === ballot) runs.at(-1)!.slotTo = slot;
    else runs.push({ slotTo: slot, ballot });
  }
  return { chosenTo, promised, runs };
}

/**
 * Returns where the log of these replicas ends, if they may lack chosen entries (standby rule 9).
 *
 * It ends at a slot without a vote, and also where the ballot rises. The higher ballot began above
 * chosen slots, and the vote below it may be for another value than the one that was chosen there.
 */
export function findLogEnd(tails: readonly LogTail[]): LogEnd {
  const ballotAt = (slot: number): Ballot =>
    Math.max(0, ...tails.map(({ runs }) => runs.find(({ slotTo }) => slot <= slotTo)?.ballot ?? 0));
  let slot = Math.max(0, ...tails.map(({ chosenTo }) => chosenTo));
  for (let below = Infinity; ballotAt(slot + 1) !== 0 && ballotAt(slot + 1) <= below;) below = ballotAt(++slot);
  return { slot, ballot: Math.max(0, ...tails.map(({ promised }) => promised)) };
}

/** Returns the reported `entry`, or a no-op if the old timeline has proposed it above the end of the log. */
export function unlessAfterLoss({ learner }: Core, entry: Entry): Entry {
  const end = learner.pendingTakeover?.end ?? null;
  if (end === null || entry.slot <= end.slot || entry.origin > end.ballot) return entry;
  return { ...entry, anchored: false, kind: "noop", bytes: NO_BYTES };
}
