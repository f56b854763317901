import { decodeMembers, type Member, type Members } from "@quorate/paxos";
import type { GhostTakeover } from "./ghost-takeover.ts";
import { type PlainQuorum, plainQuorumOf } from "./plain-quorum.ts";
import { showValue, type Value } from "../../world/state/value.ts";

/** The durable votes for one value in one slot and ballot. */
export interface VoteTally {
  readonly ballot: number;
  readonly value: Value;
  readonly voters: readonly Member[];
  /** Whether the voters include an accept quorum of the membership for this slot. */
  readonly isChosen: boolean;
}

/** A chosen membership, and the slot in which it was chosen. It is in force for the slots above. */
export interface GhostMembership {
  readonly slot: number;
  /** The members as the log has them. */
  readonly chosenMembers: Members;
  /** The members that decide. They differ from `chosenMembers` if those are of an older timeline. */
  readonly members: Members;
  readonly quorum: PlainQuorum;
}

interface MutableVoteTally extends VoteTally {
  readonly voters: Member[];
  isChosen: boolean;
}

/**
 * Called when a value is chosen: a quorum has voted for it in one ballot, and these votes are on
 * disk. Called again if a quorum also votes in another ballot for the same slot.
 *
 * `before` is the value that was chosen first in the slot; null if this is the first call for the
 * slot.
 */
export type OnChosen = (vote: VoteTally, before: Value | null) => void;

/**
 * The log, computed from the votes on all disks. A value is chosen once an accept quorum of the
 * slot's membership has it on disk in one ballot, whatever the nodes themselves believe.
 */
export class GhostLog {
  /** Every slot up to and including this one is chosen. */
  chosenTo = 0;
  /** The initial membership, followed by all memberships that were chosen, in slot order. */
  readonly memberships: GhostMembership[] = [];
  /** Null in the first timeline. */
  readonly takeover: GhostTakeover | null;
  readonly #votes: MutableVoteTally[][] = [];
  readonly #chosen: VoteTally[] = [];
  readonly #onChosen: OnChosen;

  constructor(onChosen: OnChosen, takeover: GhostTakeover | null) {
    this.#onChosen = onChosen;
    this.takeover = takeover;
  }

  /** Begins the log of a later timeline with entries that count as chosen before any of its ballots. */
  inherit(values: readonly Value[], memberships: readonly GhostMembership[]): void {
    for (const value of values) this.#chosen[value.slot] = { ballot: 0, value, voters: [], isChosen: true };
    this.chosenTo = values.length;
    for (const { slot, chosenMembers } of memberships) this.#addMembership(slot, chosenMembers);
  }

  /** Sets the initial membership. Further calls have no effect. */
  setInitialMembership(members: Members): void {
    if (this.memberships.length === 0) this.#addMembership(this.takeover?.emptyAt ?? 0, members);
  }

  /** Returns the value chosen in a slot; null above {@link chosenTo}. */
  chosen(slot: number): Value | null {
    return this.#chosen[slot]?.value ?? null;
  }

  /** Returns the votes by which a value was first chosen in a slot. */
  firstChosenVote(slot: number): VoteTally | null {
    return this.#chosen[slot] ?? null;
  }

  votes(slot: number): readonly VoteTally[] {
    return this.#votes[slot] ?? NO_VOTES;
  }

  voteIn(slot: number, ballot: number): VoteTally | null {
    const votes = this.votes(slot);
    for (let index = 0; index < votes.length; index++) if (votes[index]!.ballot === ballot) return votes[index]!;
    return null;
  }

  /** Returns the membership for a slot. Changes that are not chosen yet do not count. */
  membershipAt(slot: number): GhostMembership {
    for (let index = this.memberships.length - 1; index > 0; index--) {
      const membership = this.memberships[index]!;
      if (membership.slot < slot) return membership;
    }
    return this.memberships[0]!;
  }

  /**
   * Returns the membership for a slot as the leader of `ballot` may see it. Changes that were
   * chosen in higher ballots do not count, because this leader may not know them. Nodes that know
   * them ignore this leader (rule 12).
   */
  membershipIn(ballot: number, slot: number): GhostMembership {
    let membership = this.membershipAt(slot);
    while (membership.slot > 0 && this.#chosen[membership.slot]!.ballot > ballot)
      membership = this.membershipAt(membership.slot);
    return membership;
  }

  /** Records that a vote is durable on the disk of `voter`. */
  addVote(voter: Member, ballot: number, value: Value): void {
    const votes = (this.#votes[value.slot] ??= []);
    let vote: MutableVoteTally | null = null;
    for (let index = 0; index < votes.length && vote === null; index++) {
      const each = votes[index]!;
      if (each.ballot === ballot && each.value === value) vote = each;
    }
    if (vote === null) {
      vote = { ballot, value, voters: [], isChosen: false };
      votes.push(vote);
    }
    if (isAmong(vote.voters, voter)) return;
    vote.voters.push(voter);
    if (value.slot <= this.chosenTo) this.#updateChosen(value.slot);
    else while (this.#updateChosen(this.chosenTo + 1)) this.#advance();
  }

  /**
   * Removes the votes of a replica that has left the group from all slots that are not chosen. The
   * replica has deleted these votes, so they no longer count.
   */
  forgetVotes(voter: Member): void {
    for (let slot = this.chosenTo + 1; slot < this.#votes.length; slot++) {
      for (const { isChosen, voters } of this.#votes[slot] ?? NO_VOTES) {
        const index = isChosen ? -1 : indexOf(voters, voter);
        if (index >= 0) voters.splice(index, 1);
      }
    }
  }

  /** Describes the durable votes of a slot by ballot, for reports. */
  describe(slot: number, showBallot: (ballot: number) => string): string {
    const votes = [...this.votes(slot)].sort((left, right) => left.ballot - right.ballot);
    return votes
      .map(({ ballot, value, voters }) => {
        const nodes = voters.map(({ node }) => node).join(", ");
        return `${showValue(value)} in ballot ${showBallot(ballot)} at nodes ${nodes}`;
      })
      .join("; ");
  }

  /**
   * Returns which voters of the slot's membership are among `voters`, as a bit set for quorum
   * checks.
   */
  voterBits(slot: number, voters: readonly Member[]): number {
    const members = this.membershipAt(slot).quorum.voters;
    let bits = 0;
    for (let index = 0; index < members.length; index++) if (isAmong(voters, members[index]!)) bits |= 1 << index;
    return bits;
  }

  #updateChosen(slot: number): boolean {
    const { quorum } = this.membershipAt(slot);
    for (const vote of this.#votes[slot] ?? NO_VOTES) {
      if (vote.isChosen || !quorum.isAcceptQuorum(this.voterBits(slot, vote.voters))) continue;
      vote.isChosen = true;
      const firstChosenVote = this.#chosen[slot] ?? null;
      if (firstChosenVote === null) this.#chosen[slot] = vote;
      this.#onChosen(vote, firstChosenVote?.value ?? null);
    }
    return this.#chosen[slot] !== undefined;
  }

  #advance(): void {
    this.chosenTo += 1;
    const { kind, bytes } = this.#chosen[this.chosenTo]!.value;
    if (kind !== "members") return;
    const members = decodeMembers(bytes);
    // If the change cannot be decoded, the check of G1 has already reported this when the leader
    // proposed it.
    if (members !== null) this.#addMembership(this.chosenTo, members);
  }

  #addMembership(slot: number, chosenMembers: Members): void {
    const members = this.takeover?.readMembers(chosenMembers) ?? chosenMembers;
    this.memberships.push({ slot, chosenMembers, members, quorum: plainQuorumOf(members) });
  }
}

function isAmong(members: readonly Member[], member: Member): boolean {
  return indexOf(members, member) >= 0;
}

function indexOf(members: readonly Member[], { node, incarnation }: Member): number {
  for (let index = 0; index < members.length; index++) {
    const member = members[index]!;
    if (member.node === node && member.incarnation === incarnation) return index;
  }
  return -1;
}

const NO_VOTES: readonly MutableVoteTally[] = [];
