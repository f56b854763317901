import type { FramePart, PeerMessage } from "@quorate/log";
import {
  decodeMembers,
  type DurableRecord,
  type DurableState,
  type Entry,
  type Member,
  type Members,
  type Output,
  sameMembers,
  showBallot,
  type Sender,
} from "@quorate/paxos";
import type { GhostBallot } from "../ghost/ghost-ballot.ts";
import { diskKeyOf } from "../../world/facts/disk-key.ts";
import type { VoteTally } from "../ghost/ghost-log.ts";
import type { GhostNode } from "../ghost/ghost-node.ts";
import { plainQuorumOf } from "../ghost/plain-quorum.ts";
import { showValue, type Value } from "../../world/state/value.ts";
import { Checker } from "./checker.ts";

/**
 * A leader may propose members only if a quorum of them has answered it recently (G8). For this
 * check, recently means within this many milliseconds, by the leader's clock. The leader itself
 * allows less: one election timeout, which is at most 2,400 ms in a run. So the check never reports
 * a correct leader.
 */
const SILENCE_MS_MAX = 3000;

/**
 * A new voter counts as caught up with the log (G8) if it has stored everything that was chosen
 * this many milliseconds ago. The leader allows less: one election timeout.
 */
const CATCH_UP_MS_MAX = 3000;

/**
 * Checks the rules for membership changes (G1 to G3, G5, G6, G8):
 * - when a leader may propose a change,
 * - in which ballots nodes may vote in the slots above a change,
 * - that a node whose disk was wiped never votes under its old incarnation, the number that
 *   identified the old disk,
 * - that a replica deletes its data only if it was removed (G9), and the new voters know that (G11),
 * - and that it returns with the newest members that it knew (P6).
 *
 * `ProposerChecker` checks G4: only the votes of current voters count.
 */
export class MembershipChecker extends Checker {
  /** Disks that were wiped, as `NODE INCARNATION`. */
  readonly #wipedDisks = new Set<string>();
  /** Slots for which a membership change was proposed. */
  readonly #changeSlots = new Set<number>();
  /**
   * When a node last received a message from another node, by the clock of the receiver. The keys
   * are `RECEIVER SENDER`.
   */
  readonly #heardMs = new Map<string, number>();
  /** By slot: when an entry was chosen there, in milliseconds. */
  readonly #chosenMs: number[] = [];
  /** The highest `chosenTo` that each node has sent to any leader, by node id. */
  readonly #reportedChosenTo = new Map<number, number>();
  /** By ballot: the nodes whose votes or heartbeat answers have reached its leader. */
  readonly #answeringNodes = new Map<number, Set<number>>();
  /** By `RECEIVER DISK`: the highest `chosenTo` in the pre-vote answers that a node has received from a disk. */
  readonly #confirmedChosenTo = new Map<string, number>();

  /**
   * Checks that a node uses the chosen membership (G1) and has promised at least the lowest ballot
   * that this membership allows (G6).
   */
  override outputProduced(node: GhostNode, { membership, events }: Output): void {
    for (const event of events) if (event.kind === "removed") this.#checkRemovalIsKnown(node, event.slot);
    if (node.membership === membership) return;
    const { log } = this.ghost;
    const chosen = log.memberships.find(({ slot }) => slot === membership.slot);
    // Slot 0 is not in the log. It has the lease length of a node's own settings, or of the sender of its snapshot.
    const { leaseMs } = (chosen?.slot === 0 ? chosen : membership).members;
    // A node that joined after a failover reads the members of older timelines as the log has them.
    const expected = log.takeover?.isParticipant(node.member) === true ? chosen?.members : chosen?.chosenMembers;
    if (expected === undefined || !sameMembers(expected, { ...membership.members, leaseMs })) {
      const there =
        expected === undefined ? "no membership was chosen there" : `chosen there was ${showMembers(expected)}`;
      const reportedMembership = `node ${node.id} reports the membership ${showMembers(membership.members)} of slot ${membership.slot}`;
      this.report("G1", `${reportedMembership}, but ${there}`);
    }
    const promised = Math.max(node.promised, node.disk.promised);
    if (promised < membership.floor) {
      const floor = `the membership of slot ${membership.slot}, which allows no ballot below ${showBallot(membership.floor)}`;
      this.report("G6", `node ${node.id} knows ${floor}, but has promised only ${showBallot(promised)}`);
    }
  }

  /** Checks that a node considers itself removed only after a quorum has confirmed the change to it (G11, rule 13). */
  #checkRemovalIsKnown({ id }: GhostNode, slot: number): void {
    const { members, quorum } = this.ghost.log.membershipAt(slot + 1);
    let bits = 0;
    for (const { node, incarnation } of quorum.voters) {
      const chosenTo = this.#confirmedChosenTo.get(`${id} ${diskKeyOf(node, incarnation)}`) ?? -1;
      if (chosenTo >= slot) bits |= quorum.bit(node, incarnation);
    }
    if (quorum.isAcceptQuorum(bits)) return;
    const why = `no quorum of ${showMembers(members)} has told it that it knows this change`;
    this.report("G11", `node ${id} is ready to delete its data after its removal in slot ${slot}, but ${why}`);
  }

  override recordProduced(node: GhostNode, record: DurableRecord, value: Value | null): void {
    if (record.kind !== "accepted" || node.membership === null) return;
    const { slot, ballot } = record.entry;
    const { log } = this.ghost;
    const chosen = slot <= log.chosenTo ? log.chosen(slot) : null;
    if (chosen === value) return;
    if (record.entry.kind === "members" && slot > log.chosenTo && node.chosenDurableTo(log) < slot - 1) {
      this.coverage.hit("slots in flight below a membership change");
    }
    if (slot > node.membership.slot && ballot < node.membership.floor) {
      const floor = `the membership of slot ${node.membership.slot} allows no ballot below ${showBallot(node.membership.floor)}`;
      this.report("G6", `node ${node.id} votes in slot ${slot}, ballot ${showBallot(ballot)}, but ${floor}`);
    }
    const change = this.#undecidedChangeBelow(ballot, slot);
    if (change > 0) {
      const above = `slot ${slot}, ballot ${showBallot(ballot)}, above a membership change in slot ${change}`;
      this.report("G2", `node ${node.id} votes in ${above} that is not chosen: ${log.describe(change, showBallot)}`);
    }
  }

  /**
   * Returns a slot below `slot` in which the leader of `ballot` proposed a membership change that
   * is not chosen yet; 0 if there is none.
   */
  #undecidedChangeBelow(ballot: number, slot: number): number {
    const ghostBallot = this.ghost.ballots.get(ballot);
    if (ghostBallot === undefined) return 0;
    for (const change of this.#changeSlots) {
      if (change >= slot || change <= this.ghost.log.chosenTo) continue;
      if (ghostBallot.proposals.get(change)?.kind === "members") return change;
    }
    return 0;
  }

  override proposed(
    node: GhostNode,
    ghostBallot: GhostBallot,
    _entry: Entry,
    value: Value,
    before: Value | null,
  ): void {
    if (before !== null) return;
    const { log } = this.ghost;
    const { slot } = value;
    const undecidedSlot = this.#undecidedChangeBelow(ghostBallot.ballot, slot);
    if (undecidedSlot > 0) {
      const above = `slot ${slot} in ballot ${showBallot(ghostBallot.ballot)}, above its membership change in slot ${undecidedSlot}`;
      this.report(value.kind === "members" ? "G3" : "G2", `node ${node.id} proposes ${above}, which is not chosen`);
    }
    if (value.kind !== "members") return;
    this.#changeSlots.add(slot);
    if (value.origin !== ghostBallot.ballot) return;
    const isOpen = node.openBallot === ghostBallot.ballot || node.openBallotBefore === ghostBallot.ballot;
    // A leader proposes the first members of a timeline before it opens (standby rule 10).
    const { members: inForce, chosenMembers } = log.membershipAt(slot);
    const mayPropose = isOpen || inForce !== chosenMembers;
    if (slot - 1 > log.chosenTo || !mayPropose || !this.ghost.hasChosen(ghostBallot.ballot, slot - 1)) {
      const why =
        slot - 1 > log.chosenTo
          ? `only the slots up to ${log.chosenTo} are chosen`
          : "none of its own entries is chosen yet, or it no longer leads";
      this.report(
        "G3",
        `node ${node.id} proposes a membership change in slot ${slot}, ballot ${showBallot(ghostBallot.ballot)}, but ${why}`,
      );
    }
    const members = decodeMembers(value.bytes);
    if (members === null) {
      this.report(
        "G1",
        `node ${node.id} proposes ${showValue(value)} in slot ${slot}, which is not a valid membership`,
      );
    } else this.#checkQuorumCanVote(node, ghostBallot, slot, members);
  }

  override frameDelivered(_frame: number, from: number, to: number, parts: readonly FramePart[]): void {
    if (parts.length > 0) this.#heardMs.set(`${to} ${from}`, this.ghost.run.clockMs(to));
    for (const { sender, message } of parts) {
      if (message.kind === "accepted" || message.kind === "heartbeat-answer") {
        this.#answeringNodes.getOrInsertComputed(message.ballot, () => new Set()).add(from);
      } else if (message.kind === "pre-vote-answer") {
        const key = `${to} ${diskKeyOf(from, sender.incarnation)}`;
        this.#confirmedChosenTo.set(key, Math.max(message.chosenTo, this.#confirmedChosenTo.get(key) ?? 0));
      }
    }
  }

  override chosen({ value: { slot } }: VoteTally, before: Value | null): void {
    if (before === null) this.#chosenMs[slot] = this.ghost.nowMs;
  }

  /**
   * Checks that the leader has heard from a quorum of the members that it proposes, recently and in its
   * ballot, and that these members have caught up with the log (G8).
   */
  #checkQuorumCanVote(leader: GhostNode, { ballot, promises }: GhostBallot, slot: number, members: Members): void {
    const nowMs = this.ghost.run.clockMs(leader.id);
    const quorum = plainQuorumOf(members);
    const reasons: string[] = [];
    let readyVoterBits = 0;
    for (const voter of quorum.voters) {
      const { node, incarnation } = voter;
      const heardMs = this.#heardMs.get(`${leader.id} ${node}`) ?? nowMs;
      if (node !== leader.id && nowMs - heardMs > SILENCE_MS_MAX)
        reasons.push(`it has not heard from node ${node} for ${SILENCE_MS_MAX} ms`);
      else if (!this.#hasCaughtUp(voter)) reasons.push(`node ${node} lacks entries that were chosen long ago`);
      else if (this.#lacksMembership(voter, slot)) reasons.push(`node ${node} has not confirmed the current members`);
      else if (node !== leader.id && !promises.has(node) && this.#answeringNodes.get(ballot)?.has(node) !== true)
        reasons.push(`node ${node} has never answered in ballot ${showBallot(ballot)}`);
      else readyVoterBits |= quorum.bit(node, incarnation);
    }
    if (quorum.isAcceptQuorum(readyVoterBits) && quorum.isPrepareQuorum(readyVoterBits)) return;
    const proposal = `node ${leader.id} proposes the members ${showMembers(members)} in slot ${slot}`;
    this.report("G8", `${proposal}, but ${reasons.join(", and ")}`);
  }

  /** Whether a voter has caught up with the log. Only new voters must do so. */
  #hasCaughtUp({ node: id, incarnation }: Member): boolean {
    const { log, nowMs } = this.ghost;
    const node = this.ghost.node(id);
    const isVoter = log.memberships
      .at(-1)!
      .members.voters.some((voter) => voter.node === id && voter.incarnation === incarnation);
    if (isVoter || node.isDamaged || node.member.incarnation !== incarnation) return true;
    let slot = log.chosenTo;
    while (slot > 0 && this.#chosenMs[slot]! > nowMs - CATCH_UP_MS_MAX) slot--;
    return node.chosenDurableTo(log) >= slot;
  }

  /**
   * Whether a node is to become a voter in `slot`, but has never reported the members in force as
   * chosen. It begins to catch up only after they are chosen, so it cannot have finished.
   */
  #lacksMembership({ node, incarnation }: Member, slot: number): boolean {
    const current = this.ghost.log.membershipAt(slot);
    const isVoter = current.members.voters.some((voter) => voter.node === node && voter.incarnation === incarnation);
    return !isVoter && (this.#reportedChosenTo.get(node) ?? 0) < current.slot;
  }

  /** Checks that a replica that deletes its data is no member of the group (G9). */
  override replicaLeft({ id, member }: GhostNode, base: number): void {
    this.coverage.hit("removed replica deleted its data");
    const { slot, members } = this.ghost.log.membershipAt(base + 1);
    const isMember = [...members.voters, ...members.nonVoters].some(
      ({ node, incarnation }) => node === id && incarnation === member.incarnation,
    );
    if (!isMember) return;
    const why = `the members of slot ${slot} are ${showMembers(members)}`;
    this.report("G9", `node ${id} has deleted its data after slot ${base}, but ${why}`);
  }

  /**
   * Checks that a replica that had deleted its data knows no older members than before (P6). A
   * replica whose disk may have lost promises is an exception: it learns the members before it votes again.
   */
  override replicaRecovered(node: GhostNode, { memberships, promisedLost }: DurableState): void {
    const { hasLeft, membership: known } = node.everDurable;
    if (!hasLeft || known === null || promisedLost) return;
    this.coverage.hit("removed replica returned");
    const { slot, members } = memberships.at(-1)!;
    // A failover may have lost the members that it knew.
    if (slot >= known.slot || (known.members.timeline ?? 0) < (members.timeline ?? 0)) return;
    const what = `the members ${showMembers(members)} of slot ${slot}`;
    this.report("P6", `node ${node.id} returns to its group with ${what}, but knew those of slot ${known.slot}`);
  }

  override diskReplaced(id: number, empty: boolean): void {
    const { member } = this.ghost.node(id);
    if (empty && member.incarnation !== 0) this.#wipedDisks.add(diskKeyOf(id, member.incarnation));
  }

  /**
   * Checks that a node whose disk was wiped sends no promise, vote or heartbeat answer under the
   * incarnation of the old disk (G5). Also checks that no promise is for a ballot below the lowest
   * one that the membership allows (G6).
   */
  override messageSentBy(node: GhostNode, sender: Sender, message: PeerMessage): void {
    if (message.kind === "accepted" || message.kind === "heartbeat-answer")
      this.#reportedChosenTo.set(node.id, Math.max(message.chosenTo, this.#reportedChosenTo.get(node.id) ?? 0));
    const knownMembership = node.membershipBefore;
    if (message.kind === "promise" && knownMembership !== null && message.ballot < knownMembership.floor) {
      const floor = `the membership of slot ${knownMembership.slot} allows no ballot below ${showBallot(knownMembership.floor)}`;
      this.report("G6", `node ${node.id} promises ballot ${showBallot(message.ballot)}, but ${floor}`);
    }
    if (this.#wipedDisks.size === 0 || !this.#wipedDisks.has(diskKeyOf(sender.node, sender.incarnation))) return;
    if (message.kind !== "promise" && message.kind !== "accepted" && message.kind !== "heartbeat-answer") return;
    const name = `node ${sender.node}, incarnation ${sender.incarnation}`;
    this.report(
      "G5",
      `${name}, sends "${message.kind}" for ballot ${showBallot(message.ballot)} from a disk that lost its votes`,
    );
  }
}

function showMembers({ voters, nonVoters }: Members): string {
  const others = nonVoters.length === 0 ? "" : ` (without a vote ${nonVoters.map(({ node }) => node).join(", ")})`;
  return `{${voters.map(({ node }) => node).join(", ")}}${others}`;
}
