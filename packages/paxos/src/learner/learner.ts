import type { Ballot } from "../ballot.ts";
import type { Entry } from "../entry.ts";
import { OutputQueue } from "../output/output-queue.ts";
import { must } from "../invariants.ts";
import { decodeMembers, sameMembers } from "../membership/members-codec.ts";
import type { MembershipEpoch } from "../membership/members.ts";
import { type Quorum, quorumOf } from "../quorum/quorum.ts";
import type { SlotWindow } from "../acceptor/slot-window.ts";
import { provisionalMembers, type Takeover } from "../standby/takeover.ts";

/** Called when a membership change is known to be chosen. */
export type OnMembershipChange = (membership: MembershipEpoch) => void;

/**
 * Tracks which slots are chosen and applied, and which memberships the chosen entries put in force.
 *
 * Each membership has a floor: the ballot in which the change to this membership was counted as
 * chosen, as far as this node knows. Leaders of lower ballots must not propose anything above the
 * slot of that change (rules 11 and 12).
 */
export class Learner {
  chosenTo: number;
  appliedTo: number;
  /** Chosen entries that the host has not received yet, in slot order. */
  readonly chosen: OutputQueue<Entry> = new OutputQueue();
  /** The membership in force for all slots above chosenTo. */
  membership!: MembershipEpoch;
  /** The newest membership as the log has it. It differs from `membership` only while it is of an older timeline than `takeover`. */
  chosenMembership!: MembershipEpoch;
  /** The quorums of `membership`. */
  quorum!: Quorum;
  private readonly votes: SlotWindow;
  private takeover: Takeover | null = null;
  private memberships: MembershipEpoch[];

  constructor(votes: SlotWindow, base: number, memberships: readonly MembershipEpoch[]) {
    must(memberships.length > 0, "some membership is in force at every slot");
    this.votes = votes;
    this.chosenTo = base;
    this.appliedTo = base;
    this.memberships = [...memberships];
    this.updateMembership();
  }

  /** The takeover that this replica has not seen completed yet. */
  get pendingTakeover(): Takeover | null {
    return this.membership === this.chosenMembership ? null : this.takeover;
  }

  /** From now on, reads each membership of an older timeline as the voters of `takeover` (standby rule 9). */
  takeOver(takeover: Takeover): void {
    this.takeover = takeover;
    this.updateMembership();
  }

  private updateMembership(): void {
    const { takeover } = this;
    const chosen = this.memberships.at(-1)!;
    const isReplaced = takeover !== null && (chosen.members.timeline ?? 0) < takeover.timeline;
    this.chosenMembership = chosen;
    this.membership = isReplaced ? { ...chosen, members: provisionalMembers(takeover, chosen.members) } : chosen;
    this.quorum = quorumOf(this.membership.members);
  }

  /** All memberships still known, ascending by slot. */
  get knownMemberships(): readonly MembershipEpoch[] {
    return this.memberships;
  }

  /**
   * Returns the floor of the membership change at `slot`: the ballot in which the change was
   * counted as chosen. Returns `null` if this node does not know that change, or has forgotten it.
   */
  floorAt(slot: number): Ballot | null {
    for (const membership of this.memberships) if (membership.slot === slot) return membership.floor;
    return null;
  }

  /**
   * Marks slot chosenTo + 1 as chosen, with the entry that this node has for it. If the entry is a
   * membership change, `floor` becomes its floor: the ballot in which the change was counted as
   * chosen, as far as this node knows.
   */
  markNextChosen(floor: Ballot, onChange: OnMembershipChange): void {
    const slot = this.chosenTo + 1;
    const entry = this.votes.get(slot);
    must(entry !== null, "a node marks a slot as chosen only if it has the entry");
    must(this.appliedTo < slot, "only chosen slots are applied");
    this.chosenTo = slot;
    this.chosen.push(entry);
    if (entry.kind === "members" && slot > this.membership.slot) {
      const members = decodeMembers(entry.bytes);
      must(members !== null, "a chosen membership change can be decoded");
      this.adoptMembership({ members, slot, floor });
      onChange(this.membership);
    }
  }

  /**
   * Puts a membership in force if it is newer than the current one. Also replaces the initial
   * membership (slot 0) by a different initial membership, because this node may have been started
   * with other members than the rest of its group.
   */
  adoptMembership(membership: MembershipEpoch): void {
    const { slot, members } = this.chosenMembership;
    if (membership.slot <= slot && (slot > 0 || sameMembers(membership.members, members))) return;
    must(membership.slot <= this.chosenTo, "a membership comes into force only once it is chosen (rule 11)");
    this.memberships.push(membership);
    this.updateMembership();
  }

  /** Forgets the memberships that apply only to slots up to `slot`. */
  forgetMembershipsBelow(slot: number): void {
    must(slot <= this.chosenTo, "a checkpoint covers only chosen slots");
    let firstKeptIndex = 0;
    while (firstKeptIndex + 1 < this.memberships.length && this.memberships[firstKeptIndex + 1]!.slot <= slot)
      firstKeptIndex++;
    if (firstKeptIndex > 0) this.memberships = this.memberships.slice(firstKeptIndex);
    must(this.memberships.at(-1) === this.chosenMembership, "the membership in force is never forgotten (rule 11)");
  }

  /** Advances to the state of an installed snapshot, which covers every slot up to `slot`. */
  onSnapshotInstalled(slot: number, membership: MembershipEpoch): void {
    must(slot > this.chosenTo, "a snapshot is installed only over an older state");
    must(membership.slot <= slot, "a snapshot covers the membership that it carries");
    this.chosenTo = slot;
    this.appliedTo = slot;
    this.chosen.takeAll();
    this.adoptMembership(membership);
    this.forgetMembershipsBelow(slot);
    must(this.appliedTo <= this.chosenTo, "only chosen slots are applied");
  }
}
