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
 *
 * @param earlier - the end that an unfinished failover has set. The votes that it has dropped do not count.
 */
export function findLogEnd(tails: readonly LogTail[], earlier: LogEnd | null = null): LogEnd {
  const ballotAt = (slot: number): Ballot => {
    const ballot = highestBallotAt(tails, slot);
    return earlier !== null && slot > earlier.slot && ballot <= earlier.ballot ? 0 : ballot;
  };
  let slot = Math.max(0, ...tails.map(({ chosenTo }) => chosenTo));
  for (let below = Infinity; ballotAt(slot + 1) !== 0 && ballotAt(slot + 1) <= below;) below = ballotAt(++slot);
  return { slot, ballot: Math.max(0, ...tails.map(({ promised }) => promised)) };
}

/**
 * Returns the end of an unfinished failover for those of its voters that have these `tails`; null if they may lack an
 * entry up to it (standby rule 18). A vote in a lower ballot may be for another value than a missing voter had.
 */
export function keepLogEnd(tails: readonly LogTail[], earlier: LogEnd): LogEnd | null {
  for (let slot = Math.max(0, ...tails.map(({ chosenTo }) => chosenTo)) + 1; slot <= earlier.slot; slot++)
    if (highestBallotAt(tails, slot) < earlier.ballot) return null;
  // The next ballot need only exceed the promises of these voters, and its entries must not count as old ones.
  return { slot: earlier.slot, ballot: Math.min(earlier.ballot, Math.max(...tails.map(({ promised }) => promised))) };
}

function highestBallotAt(tails: readonly LogTail[], slot: number): Ballot {
  return Math.max(0, ...tails.map(({ runs }) => runs.find(({ slotTo }) => slot <= slotTo)?.ballot ?? 0));
}

/** Returns the reported `entry`, or a no-op if the old timeline has proposed it above the end of the log. */
export function unlessAfterLoss({ learner }: Core, entry: Entry): Entry {
  const end = learner.pendingTakeover?.end ?? null;
  if (end === null || entry.slot <= end.slot || entry.origin > end.ballot) return entry;
  return { ...entry, anchored: false, kind: "noop", bytes: NO_BYTES };
}
