import { type Ballot, NODE_MAX, nodeOf, counterOf } from "./ballot.ts";
import type { Entry } from "./entry.ts";
import { decodeMembers } from "./membership/members-codec.ts";
import { type Message, SLOT_MAX } from "./message.ts";

/**
 * Highest valid ballot. JavaScript numbers are exact up to 2^53, so an engine can still calculate
 * the next ballot exactly.
 */
export const BALLOT_MAX: Ballot = 2 ** 52;

/**
 * Whether an engine of this version could have sent `message`, judged by the message alone. The
 * engine checks every message in this way, so its handlers can rely on well-formed input.
 *
 * A well-formed message may still be false. Paxos tolerates nodes that are slow or gone, but not
 * nodes that lie.
 */
export function isWellFormed(message: Message): boolean {
  switch (message.kind) {
    case "pre-vote":
      return message.ballot === 0 || isBallot(message.ballot);
    case "pre-vote-answer":
      return (message.ballot === 0 || isBallot(message.ballot)) && isPromisedOrFloor(message.promised);
    case "prepare":
      return isBallot(message.ballot) && isSlot(message.slotFrom);
    case "promise": {
      const { ballot, slotFrom, slotTo, chosenTo, votes, faulty } = message;
      if (!isBallot(ballot) || !isSlot(slotFrom) || !isSlot(slotTo) || slotTo < slotFrom) return false;
      const from = Math.max(slotFrom, chosenTo + 1);
      return (
        areWithin(
          votes.map((vote) => vote.slot),
          from,
          slotTo,
        ) &&
        areWithin(faulty, from, slotTo) &&
        votes.every(isEntry)
      );
    }
    case "reject":
      return isBallot(message.ballot) && isPromisedOrFloor(message.promised);
    case "accept": {
      const { ballot, startSlot, entries } = message;
      if (!isBallot(ballot) || !isSlot(startSlot) || !areConsecutive(entries)) return false;
      for (const entry of entries) if (entry.ballot !== ballot || !isVoteOf(ballot, entry)) return false;
      return true;
    }
    case "accepted":
    case "heartbeat-answer":
    case "resign":
      return isBallot(message.ballot);
    case "heartbeat":
      return isBallot(message.ballot) && isSlot(message.startSlot);
    case "fetch":
      return isSlot(message.slotFrom);
    case "learn": {
      const { entries, floors } = message;
      const changeCount = entries.filter((entry) => entry.kind === "members").length;
      return (
        areConsecutive(entries) &&
        entries.every(isEntry) &&
        floors.length === changeCount &&
        floors.every((floor) => isPromisedOrFloor(floor))
      );
    }
    case "read-request":
    case "read-bound":
      return true;
  }
}

function isBallot(ballot: Ballot): boolean {
  const node = nodeOf(ballot);
  return (
    Number.isSafeInteger(ballot) && ballot <= BALLOT_MAX && counterOf(ballot) >= 1 && node >= 1 && node <= NODE_MAX
  );
}

/**
 * Whether a number can be a promised ballot, or the floor of a membership change (rule 12). 0 is
 * valid, and means that there is none yet.
 */
function isPromisedOrFloor(ballot: Ballot): boolean {
  return Number.isSafeInteger(ballot) && ballot >= 0 && ballot <= BALLOT_MAX;
}

function isSlot(slot: number): boolean {
  return Number.isSafeInteger(slot) && slot >= 1 && slot <= SLOT_MAX;
}

function isEntry(entry: Entry): boolean {
  return isBallot(entry.ballot) && isVoteOf(entry.ballot, entry);
}

/** Whether `entry` is valid as a vote in `ballot`. The caller must check `ballot` itself first. */
function isVoteOf(ballot: Ballot, { slot, origin, kind, bytes }: Entry): boolean {
  if (!isSlot(slot) || origin > ballot || (origin !== ballot && !isBallot(origin))) return false;
  switch (kind) {
    case "batch":
      return true;
    case "noop":
      return bytes.length === 0;
    case "members":
      return decodeMembers(bytes) !== null;
    default:
      return false;
  }
}

/** Whether there is at least one entry, and their slots are consecutive. */
function areConsecutive(entries: readonly Entry[]): boolean {
  for (let index = 1; index < entries.length; index++)
    if (entries[index]!.slot !== entries[index - 1]!.slot + 1) return false;
  return entries.length > 0;
}

/** Whether `slots` is strictly ascending and within `from` … `to`. */
function areWithin(slots: readonly number[], from: number, to: number): boolean {
  let last = from - 1;
  for (const slot of slots) {
    if (!(slot > last)) return false;
    last = slot;
  }
  return slots.length === 0 || last <= to;
}
