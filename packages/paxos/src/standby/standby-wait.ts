import type { Ballot } from "../ballot.ts";
import { slotsAheadMax } from "../config.ts";
import type { Core } from "../core.ts";
import type { AcceptPhase } from "../leader/accept-phase.ts";
import type { Member, StandbyTerms } from "../membership/members.ts";
import type { Peer } from "../peers.ts";
import { LagTimes } from "./lag-times.ts";
import { isSynchronous, standbyReplicasOf } from "./standby-replicas.ts";

/**
 * A leader asks to fall back after the standby has not answered, or not voted, for this many
 * milliseconds. If it has no permission after the same time again, it gives up its open leadership.
 */
const SILENT_MS_MAX = 2_000;

/** A fall-back ends when the standby needs no more than this to store what is chosen. */
const CAUGHT_UP_MS = 1_000;

/**
 * What a leader asks the arbiter to store about its group. Of two marks, the one with the higher
 * `ballot`, `membersSlot` and `number`, in this order, is newer. Two disks of one node may lead in the
 * same ballot, but never with the same members (rule 14).
 */
export interface SyncMark {
  readonly ballot: Ballot;
  /** The slot of the membership in force. */
  readonly membersSlot: number;
  readonly number: number;
  readonly isInSync: boolean;
}

/** How far the standby replicas of a group have come, as its leader sees it. */
export interface StandbyProgress {
  /**
   * - `in-sync`: the standby has every chosen entry, and each further one waits for it.
   * - `catching-up`: new entries wait for the standby, but it may lack older ones.
   * - `waiting`: the standby is silent, and nothing is chosen until it returns or the leader falls back.
   * - `fallen-back`: the leader continues without the standby.
   * - `asynchronous`: the mode is `performance`.
   */
  readonly state: "in-sync" | "catching-up" | "waiting" | "fallen-back" | "asynchronous";
  /** A majority of the standby replicas has every entry up to this slot on disk, and knows that it is chosen. */
  readonly standbyTo: number;
  /** How many chosen entries a failover could lose, and the age of the oldest one in milliseconds. */
  readonly lagSlots: number;
  readonly lagMs: number;
  /** The latest request of this leader; `null` if it has none. */
  readonly mark: SyncMark | null;
}

/** The standby replicas as one leader sees them: when it waits for them, and when it falls back. */
export class StandbyWait {
  /** Whether slots, reads and leases need a majority of the standby replicas (standby rule 1). */
  isRequired = false;
  private replicas: readonly Member[] = [];
  private terms: StandbyTerms | undefined = undefined;
  private isFallenBack = false;
  private mark: SyncMark | null = null;
  private markCount = 0;
  /** The last slot that may have been chosen without the standby; Infinity until that is known. */
  private unprotectedTo = Infinity;
  /** When a majority last answered, and when it last had all proposals or voted for another one. */
  private heardMs = -Infinity;
  private votedMs = -Infinity;
  private votedTo = 0;
  /** Whether the group was idle, and the nodes of a majority alive, at the last `tick`. */
  private wasResting = false;
  private waitingSinceMs = Infinity;
  /** During a fall-back: the slot that was chosen at `startedMs`, and that the standby must reach. */
  private round = { slot: 0, startedMs: -Infinity };
  private readonly lagTimes = new LagTimes();
  private readonly core: Core;
  private readonly ballot: Ballot;

  constructor(core: Core, ballot: Ballot) {
    this.core = core;
    this.ballot = ballot;
    this.onMembershipChange();
  }

  get hasReplicas(): boolean {
    return this.replicas.length > 0;
  }

  /** Begins to measure the silence of the standby anew. */
  restartTimers(): void {
    this.heardMs = this.votedMs = this.core.nowMs;
    this.waitingSinceMs = Infinity;
  }

  onMembershipChange(): void {
    const { members } = this.core.learner.membership;
    // A permission counts only at the arbiter that has given it, and in its mode.
    const keepsTerms = members.standby?.mode === this.terms?.mode && members.standby?.arbiter === this.terms?.arbiter;
    this.isFallenBack &&= keepsTerms && isSynchronous(members);
    this.isRequired = isSynchronous(members) && !this.isFallenBack;
    this.replicas = standbyReplicasOf(members);
    this.terms = members.standby;
    if (!this.isFallenBack) this.mark = null;
    this.unprotectedTo = Infinity;
    this.restartTimers();
  }

  /** Returns the last slot for which a majority has durable votes in this ballot. */
  acceptedTo(accepts: AcceptPhase): number {
    return reachedByMajority(this.replicas.map(({ node, incarnation }) => accepts.watermarkOf(node, incarnation)));
  }

  /** Returns the greatest value that a majority has reached. After a switchover, the leader is one of them. */
  reached(reachedBy: (peer: Peer) => number, ownValue: number): number {
    const { config, peers } = this.core;
    return reachedByMajority(
      this.replicas.map(({ node, incarnation }) =>
        node === config.self ? ownValue : reachedBy(peers.findOrCreate(node, incarnation)),
      ),
    );
  }

  /** Stops waiting for the standby, if `mark` is the latest request (standby rule 2). Returns whether it did. */
  fallBack({ ballot, number }: SyncMark): boolean {
    const { mark } = this;
    if (mark === null || mark.isInSync || ballot !== mark.ballot || number !== mark.number || !this.isRequired)
      return false;
    this.isRequired = false;
    this.isFallenBack = true;
    this.unprotectedTo = Infinity;
    this.waitingSinceMs = Infinity;
    this.round = { slot: 0, startedMs: -Infinity };
    return true;
  }

  /** Whether the leader has waited so long that it must answer its callers, and stop its log time. */
  get isOverdue(): boolean {
    return this.core.nowMs - this.waitingSinceMs >= SILENT_MS_MAX;
  }

  /** @param isResting - whether the group is idle, so that the standby has nothing to answer (rule 27). */
  tick(accepts: AcceptPhase, isOpen: boolean, isResting: boolean): void {
    const { nowMs, learner } = this.core;
    this.lagTimes.record(learner.chosenTo, this.standbyTo, nowMs);
    this.hear(accepts, isResting);
    if (this.isFallenBack && isOpen && this.hasCaughtUp()) {
      this.isFallenBack = false;
      this.isRequired = true;
      this.restartTimers();
    }
    if (!this.isRequired) return;
    // The silence of the nodes also counts for a new leader, or each hand-over would pause the group again.
    const nodesHeardMs = Math.max(
      this.answeredMs,
      this.reached((peer) => peer.silentSinceMs, Infinity),
    );
    if (!isResting && nowMs - Math.min(this.heardMs, this.votedMs, nodesHeardMs) >= SILENT_MS_MAX) {
      if (this.waitingSinceMs === Infinity) this.request(false);
      this.waitingSinceMs = Math.min(this.waitingSinceMs, nowMs);
      return;
    }
    this.waitingSinceMs = Infinity;
    if (!isOpen || this.mark?.isInSync === true) return;
    // An earlier leader may have fallen back, so this also applies to a new one (standby rule 4).
    this.unprotectedTo = Math.min(this.unprotectedTo, learner.chosenTo);
    if (this.standbyTo >= this.unprotectedTo) this.request(true);
  }

  get progress(): StandbyProgress {
    const { standbyTo, state, mark } = this;
    const { learner, nowMs } = this.core;
    const lagSlots = state === "in-sync" ? 0 : Math.max(0, learner.chosenTo - standbyTo);
    return { state, standbyTo, lagSlots, lagMs: lagSlots === 0 ? 0 : this.lagTimes.ageAbove(standbyTo, nowMs), mark };
  }

  private get state(): StandbyProgress["state"] {
    if (!this.isRequired) return this.isFallenBack ? "fallen-back" : "asynchronous";
    if (this.waitingSinceMs !== Infinity) return "waiting";
    return this.mark?.isInSync === true ? "in-sync" : "catching-up";
  }

  /** A watermark would not do: it says nothing about the slots below `startSlot` (standby rule 4). */
  private get standbyTo(): number {
    return this.reached((peer) => peer.chosenTo, this.core.durability.durable.chosenTo);
  }

  private hear(accepts: AcceptPhase, isResting: boolean): void {
    const { nowMs } = this.core;
    const acceptedTo = this.acceptedTo(accepts);
    if (acceptedTo >= accepts.nextSlot - 1 || acceptedTo > this.votedTo) this.votedMs = nowMs;
    this.votedTo = acceptedTo;
    this.heardMs = this.wasResting ? nowMs : Math.max(this.heardMs, this.answeredMs);
    this.wasResting = isResting && this.reached((peer) => Number(peer.isAlive), 1) === 1;
  }

  private get answeredMs(): number {
    return this.reached((peer) => peer.answeredMs, this.core.nowMs);
  }

  /** A standby that only answers heartbeats would stop the group again as soon as the fall-back ends. */
  private hasCaughtUp(): boolean {
    const { nowMs, learner, config } = this.core;
    const { slot, startedMs } = this.round;
    if (this.standbyTo < slot || nowMs - this.answeredMs > CAUGHT_UP_MS) return false;
    const lagSlots = learner.chosenTo - this.standbyTo;
    if (lagSlots <= 0 || (nowMs - startedMs <= CAUGHT_UP_MS && lagSlots < slotsAheadMax(config.limits))) return true;
    this.round = { slot: learner.chosenTo, startedMs: nowMs };
    return false;
  }

  private request(isInSync: boolean): void {
    const { learner, events } = this.core;
    this.mark = { ballot: this.ballot, membersSlot: learner.membership.slot, number: ++this.markCount, isInSync };
    events.push({ kind: "mark-requested", isInSync });
  }
}

function reachedByMajority(values: number[]): number {
  // Not by subtraction: the values may be infinite.
  return values.sort((one, other) => Number(one < other) - Number(one > other))[values.length >> 1]!;
}
