import type { Ballot } from "../ballot.ts";
import { MAJORITY, type Member, type Members, type MembershipEpoch } from "../membership/members.ts";

/** How the replicas at a standby site take over a group in a failover (standby rule 9). */
export interface Takeover {
  readonly timeline: number;
  /** All participants that have a replica of the group, the same at each of them, ascending by node. */
  readonly voters: readonly Member[];
  /** Null if these voters have every entry that was chosen. The same at each of them. */
  readonly end: LogEnd | null;
  /**
   * A batch that takes effect before any leader of this timeline opens (standby rule 10). It may be
   * chosen more than once.
   */
  readonly firstBatch: Uint8Array;
}

/** Where a log that may have lost entries ends. */
export interface LogEnd {
  readonly slot: number;
  /** All ballots of the new timeline are higher. */
  readonly ballot: Ballot;
}

/** The undecided part of a replica's log. */
export interface LogTail {
  readonly chosenTo: number;
  readonly promised: Ballot;
  /** The ballots of its votes, for consecutive ranges of slots above `chosenTo`; 0 where it has none. */
  readonly runs: readonly { readonly slotTo: number; readonly ballot: Ballot }[];
}

/** What a replica knows about its group, for the verdict on a failover (standby rule 8). */
export interface KnownMembers {
  /** The newest membership that is known to be chosen. */
  readonly chosen: MembershipEpoch;
  /** The memberships in higher slots for which the replica has voted. */
  readonly undecided: readonly Members[];
  readonly tail: LogTail;
  /** Whether all that the replica knows is on its disk. */
  readonly isDurable: boolean;
}

/**
 * Returns how a membership of an older timeline is read. Any participant may be the only one with a
 * chosen entry, so a leader needs the promises of all.
 */
export function provisionalMembers({ voters }: Takeover, { leaseMs, timeline }: Members): Members {
  const quorum = { kind: "flexible", prepare: voters.length, accept: (voters.length >> 1) + 1 } as const;
  return { voters, nonVoters: [], quorum, leaseMs, ...(timeline === undefined ? {} : { timeline }) };
}

/** Returns the first membership of the new timeline. */
export function firstMembers({ voters, timeline }: Takeover, { leaseMs }: Members): Members {
  return { voters, nonVoters: [], quorum: MAJORITY, leaseMs, timeline };
}
