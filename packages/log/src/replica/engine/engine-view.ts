import type { Damage, DurableState, MembershipEpoch, Output } from "@quorate/paxos";

/** A successor that has not taken over after this time has probably failed. */
const SUCCESSOR_MS_MAX = 1_000;

/** What the engine last reported about leadership, membership, damage and progress. */
export class EngineView {
  readonly #node: number;
  /** The node that leads, as far as this node knows. 0 means that none is known. */
  leader = 0;
  /** The node that this one has asked to take over; 0 once any leader is known. */
  successor = 0;
  /** The highest ballot that this node has promised. */
  promised = 0;
  damage: Damage = { faulty: 0, repaired: 0, abstains: false };
  membership: MembershipEpoch;
  chosenTo: number;
  /** When `leader` last changed, by the clock of this node. */
  leaderSinceMs: number;
  /** When this process first knew `membership`, by the clock of this node. */
  membershipSinceMs: number;

  constructor(node: number, { memberships, base }: DurableState, nowMs: number) {
    this.#node = node;
    this.membership = memberships.at(-1)!;
    this.chosenTo = base;
    this.leaderSinceMs = nowMs;
    this.membershipSinceMs = nowMs;
  }

  update(output: Output, nowMs: number): void {
    if (output.leader !== this.leader) this.leaderSinceMs = nowMs;
    if (output.membership.slot !== this.membership.slot) this.membershipSinceMs = nowMs;
    this.chosenTo = output.chosenTo;
    this.membership = output.membership;
    this.leader = output.leader;
    if (output.leader !== 0) this.successor = 0;
    this.promised = output.promised;
    this.damage = output.damage;
  }

  /** The nodes of the other members, voters or not. */
  get otherMembers(): readonly number[] {
    const { voters, nonVoters } = this.membership.members;
    return [...voters, ...nonVoters].map(({ node }) => node).filter((node) => node !== this.#node);
  }

  /** Whether no other replica computes the results before this one's callers rely on them (stop rule 10). */
  get isOnlyVoter(): boolean {
    const { voters } = this.membership.members;
    return voters.length === 1 && voters[0]!.node === this.#node;
  }

  /** The same as `otherLeader`, but names the successor already while it campaigns. */
  findLeaderHint(nowMs: number): number {
    return this.otherLeader || (nowMs - this.leaderSinceMs < SUCCESSOR_MS_MAX ? this.successor : 0);
  }

  /** The node that a client should try instead of this one; 0 if none is known. */
  get otherLeader(): number {
    return this.leader === this.#node ? 0 : this.leader;
  }
}
