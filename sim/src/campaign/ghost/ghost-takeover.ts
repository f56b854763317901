/** Standby rule 9, written a second time. With the production code, the checks would share its mistakes. */
import type { Timeline } from "@quorate/log";
import type { Entry, LogEnd, Member, Members } from "@quorate/paxos";
import type { Value } from "../../world/state/value.ts";

/** How a group begins in the timeline of a failover. */
export class GhostTakeover {
  readonly timeline: number;
  readonly voters: readonly Member[];
  /** The slot of the empty snapshot from which all voters begin; 0 if there is none. */
  readonly emptyAt: number;
  readonly #participants: readonly Omit<Member, "zone">[];
  readonly #end: LogEnd | null;

  constructor(timeline: number, { groups, participants }: NonNullable<Timeline["takeover"]>, group: number) {
    const { voters = participants, end = null, emptyAt = 0 } = groups.find((each) => each.group === group) ?? {};
    this.timeline = timeline;
    this.voters = voters.map(({ node, incarnation }) => ({ node, incarnation, zone: 0 }));
    this.emptyAt = emptyAt;
    this.#participants = participants;
    this.#end = end;
  }

  isParticipant({ node, incarnation }: Member): boolean {
    return this.#participants.some((each) => each.node === node && each.incarnation === incarnation);
  }

  /** Returns the members that decide in place of `members`, which are these themselves if they are of this timeline. */
  readMembers(members: Members): Members {
    const { leaseMs, timeline = 0 } = members;
    if (timeline >= this.timeline) return members;
    const { voters } = this;
    const quorum = { kind: "flexible", prepare: voters.length, accept: Math.floor(voters.length / 2) + 1 } as const;
    return { voters, nonVoters: [], quorum, leaseMs, ...(timeline === 0 ? {} : { timeline }) };
  }

  /** Returns the no-op that replaces an older timeline's vote above the end of the log; null for any other vote. */
  replacementOf({ slot, origin }: Value): Entry | null {
    if (this.#end === null || slot <= this.#end.slot || origin > this.#end.ballot) return null;
    return noopAt(slot, origin);
  }
}

export function noopAt(slot: number, origin: number): Entry {
  return { slot, ballot: origin, origin, anchored: false, kind: "noop", bytes: new Uint8Array(0) };
}
