/**
 * Holds a replica's chosen entries until they may be applied, and applies them to the state machines.
 *
 * 1. `add` appends the entries that the engine reports as chosen.
 * 2. `run` applies them until the next one has an `Obstacle`, or its time is over. It prefetches the rows that a batch needs from disk.
 * 3. If a call fails, for example for lack of memory, its entry stays first in the queue. The call is retried with
 *    backoff, or skipped once the members agree on that (`SkipAgreement`). `Repair` handles obstacles that last.
 * 4. An entry leaves the queue when it is applied, or when an installed snapshot covers it.
 *
 * Invariants:
 * - Entries are applied in slot order, without gaps. `Applier` asserts this.
 * - No replica may complete a call that the others skip. So only a member may be the first to run a batch, and only if
 *   its disk will show after a crash that it may have done so (rule 28). `#mayRun` has the exceptions.
 * - Nothing is applied to a broken state. A torn state, which contains a part of an entry, can only resume that entry.
 * - `bytes` is the total memory of the waiting entries.
 */
import { nextBackoffMs } from "@quorate/base";
import { CallFailure, type Composite, rulesOf, SESSION_MACHINE, UnreadableRows } from "@quorate/machine";
import { type Entry, ENTRY_OVERHEAD_BYTES, type MembershipEpoch, must, nodeOf } from "@quorate/paxos";
import type { Applier } from "./applier.ts";
import type { Health } from "./health.ts";
import type { MembershipHistory } from "../engine/membership-history.ts";
import type { OutputDispatcher } from "../engine/output-dispatcher.ts";
import type { ReplicaContext } from "../context/replica-context.ts";
import type { SkipAgreement } from "./skip-agreement.ts";

/** A call that this replica may not renounce is retried with exponential backoff. */
const RETRY_MS_MIN = 1_000;
const RETRY_MS_MAX = 60_000;

/**
 * Why the next entry cannot be applied:
 *
 * - `unconfirmed`: this replica may not be the first to run it (rule 28).
 * - `undecided`: this replica has renounced one of its calls.
 * - `torn`: one of its calls has failed, and the state must be rebuilt.
 * - `failed`: one of its calls has failed, and is retried later.
 * - `broken`: see `Health.isBroken`.
 * - `reading`: rows that it needs are being read from disk (rule 55).
 */
export type Obstacle = "unconfirmed" | "undecided" | "torn" | "failed" | "broken" | "reading";

/** What `ApplyQueue` needs from its replica. */
export interface ApplyQueueParts {
  readonly context: ReplicaContext;
  readonly applier: Applier;
  readonly health: Health;
  readonly agreement: SkipAgreement;
  readonly dispatcher: OutputDispatcher;
  readonly membershipHistory: MembershipHistory;
  /** False for a moment after the start. The replica is woken when that ends. */
  mayApply(slot: number): boolean;
  onFailure(failure: CallFailure): void;
  /** Called after an entry was applied with skipped calls. */
  onSkipped(slot: number): void;
  /** Called after this replica has applied the entry that makes it a member. */
  onJoined(slot: number): void;
}

export class ApplyQueue {
  readonly #parts: ApplyQueueParts;
  #entries: Entry[] = [];
  #firstIndex = 0;
  /** The first waiting entry. */
  next: Entry | undefined = undefined;
  /** Memory of the waiting entries, in bytes. */
  bytes = 0;
  /** Whether all members apply the next entry, and all later ones, as rule 28 demands. */
  isTracked: boolean;
  /**
   * Whether the last `run` has stopped for lack of time, amid the entries that the disk knew at the start. The state may
   * then be older than that of the previous process.
   */
  isReplayPaused = false;
  retryAtMs = 0;
  #retryMs = RETRY_MS_MIN;
  /** A peer has run every call of the slots above `from`, up to `to`. */
  #confirmed = { from: 0, to: 0 };
  #membership: MembershipEpoch | null = null;
  #isMember = false;
  /** The timeline in which `replacesLostMembers` was set; null if it is not set. */
  #replacingTimeline: number | null = null;

  constructor(parts: ApplyQueueParts) {
    this.#parts = parts;
    this.isTracked = isTracked(parts.applier.composite);
  }

  get waitingCount(): number {
    return this.#entries.length - this.#firstIndex;
  }

  /** Whether the disk knew the next entry when this replica started. */
  get isReplaying(): boolean {
    const { next } = this;
    return next !== undefined && next.slot <= this.#parts.agreement.startSlot;
  }

  /**
   * Whether this replica runs entries in place of the members that a failover has lost (standby rule 9). It ends
   * with the timeline, because the next failover has other voters, which may have run other entries.
   */
  get replacesLostMembers(): boolean {
    return this.#replacingTimeline !== null && this.#replacingTimeline === this.#parts.context.timelineNumber();
  }

  set replacesLostMembers(replaces: boolean) {
    this.#replacingTimeline = replaces ? this.#parts.context.timelineNumber() : null;
  }

  /** Whether this replica must take no more commands for now, because its rows cannot follow them. */
  get mustPause(): boolean {
    const { applier, context } = this.#parts;
    return Boolean(applier.composite.rows) && context.pressure().isSavingBehind;
  }

  /** Whether it must take no more entries from its peers either. A group that does not wait for rows always may. */
  get isBehind(): boolean {
    return this.mustPause || (this.#isReading() && this.#parts.context.pressure().isApplyingBehind);
  }

  #isReading(): boolean {
    return Boolean(this.#parts.applier.composite.rows) && this.#parts.context.store.prefetcher.isWaiting;
  }

  add(chosen: readonly Entry[]): void {
    for (const entry of chosen) {
      if (entry.slot <= this.#parts.applier.appliedTo) continue;
      this.#entries.push(entry);
      this.next ??= entry;
      this.bytes += ENTRY_OVERHEAD_BYTES + entry.bytes.length;
    }
  }

  /** Whether a waiting entry passes `test`. */
  some(test: (entry: Entry) => boolean): boolean {
    for (let index = this.#firstIndex; index < this.#entries.length; index++)
      if (test(this.#entries[index]!)) return true;
    return false;
  }

  /** Notes that a peer has run every call of the slots above `from`, up to `to`. */
  confirm(from: number, to: number): void {
    const slot = this.#parts.applier.appliedTo + 1;
    if (from < slot && slot <= to && to > this.#confirmed.to) this.#confirmed = { from, to };
  }

  /** Returns why the next entry must wait; null if it need not, or if there is none. */
  findObstacle(nowMs: number): Obstacle | null {
    const { health } = this.#parts;
    if (health.isBroken) return "broken";
    const entry = this.next;
    if (entry?.kind !== "batch") return null;
    if (this.#parts.agreement.findUndecided(entry) !== undefined) return "undecided";
    if (this.#isReading()) return "reading";
    const { failure } = health;
    if (failure === null) return this.#mayRun(entry) ? null : "unconfirmed";
    const skipped = this.#parts.agreement.skippedIn(entry.slot);
    if (!skipped.includes(failure.call.index) && nowMs < this.retryAtMs) return "failed";
    return !health.isTorn || failure.mayResume(skipped) ? null : "torn";
  }

  canApply(nowMs: number): boolean {
    const { next } = this;
    return next !== undefined && this.findObstacle(nowMs) === null && this.#parts.mayApply(next.slot);
  }

  /**
   * Applies entries up to the first obstacle. Returns whether it has applied any.
   *
   * @param untilMs - after this time, it leaves the rest for the next call. Small commands can take long, so a replica that
   * starts or catches up would otherwise hold the event loop for seconds.
   * @throws what `Composite.step` throws, except for a `CallFailure`.
   */
  run(nowMs: number, untilMs: number = Infinity): boolean {
    const { context, applier, health, agreement, onSkipped } = this.#parts;
    const appliedBefore = applier.appliedTo;
    this.isReplayPaused = false;
    while (this.canApply(nowMs)) {
      const entry = this.next!;
      const skipped = agreement.skippedIn(entry.slot);
      const needsRows = applier.composite.rows?.isWhole === false && entry.kind === "batch" && !health.isTorn;
      if (needsRows && (!context.store.prefetcher.prefetch(entry, context.wakeForSlot) || health.isBroken)) break;
      try {
        if (needsRows) context.store.prefetcher.runStep(() => applier.apply(entry, skipped));
        else applier.apply(entry, skipped, health.isTorn ? health.failure!.resume : null);
      } catch (thrown) {
        if (thrown instanceof UnreadableRows) {
          health.stepStopped(null);
          agreement.noteInterruption(entry.slot, thrown.callIndex);
          break;
        }
        if (!(thrown instanceof CallFailure)) throw thrown;
        this.#noteFailure(entry, thrown, nowMs);
        break;
      }
      health.entryApplied();
      this.#dropApplied();
      if (skipped.length > 0) onSkipped(entry.slot);
      if (entry.kind === "members") this.#noteMembership(entry);
      if (untilMs < Infinity && this.next !== undefined && context.clock.nowMs() >= untilMs) {
        this.isReplayPaused = this.isReplaying && this.canApply(nowMs);
        break;
      }
    }
    if (this.#isReading()) context.store.prefetcher.prefetchAhead(this.#entries, this.#firstIndex + 1);
    return applier.appliedTo > appliedBefore;
  }

  /** Must be called after a snapshot has replaced the state. */
  snapshotInstalled(): void {
    this.#dropApplied();
    must(this.next !== undefined || this.bytes === 0, "an empty apply queue counts no bytes");
  }

  /** Whether this replica is a member of the group at the slot of `entry`. */
  isMemberAt(entry: Entry): boolean {
    return this.#isMemberAfter(entry.slot - 1);
  }

  /** Whether a failover with a loss has replaced the members at the slot of `entry`. */
  areMembersLostAt({ slot }: Entry): boolean {
    const { context, membershipHistory } = this.#parts;
    return context.areMembersLost(membershipHistory.membershipAt(slot - 1).members);
  }

  #isMemberAfter(slot: number): boolean {
    const membership = this.#parts.membershipHistory.membershipAt(slot);
    if (membership !== this.#membership) {
      const { node, incarnation } = this.#parts.context;
      const { voters, nonVoters } = membership.members;
      this.#membership = membership;
      this.#isMember = [...voters, ...nonVoters].some((each) => each.node === node && each.incarnation === incarnation);
    }
    return this.#isMember;
  }

  /**
   * Only a member may be the first to run an entry, and only if its disk will show after a crash
   * that it may have done so. A leader's ballot is durable, so its own entries need not be.
   */
  #mayRun(entry: Entry): boolean {
    const { context, agreement, dispatcher } = this.#parts;
    const { slot, origin } = entry;
    const leavesTrace =
      slot <= dispatcher.durableSlot || nodeOf(origin) === context.node || slot <= agreement.startSlot;
    if (leavesTrace && this.isMemberAt(entry)) return true;
    if (leavesTrace && this.replacesLostMembers && this.areMembersLostAt(entry)) return true;
    return (this.#confirmed.from < slot && slot <= this.#confirmed.to) || !this.isTracked || context.isTrusted;
  }

  /** After a restart, the peers that confirmed the entries before its membership may be gone. */
  #noteMembership(entry: Entry): void {
    if (this.isTracked && !this.isMemberAt(entry) && this.#isMemberAfter(entry.slot)) this.#parts.onJoined(entry.slot);
  }

  #noteFailure(entry: Entry, failure: CallFailure, nowMs: number): void {
    const isRepeated = this.#parts.health.failure?.call.index === failure.call.index;
    this.#retryMs = isRepeated ? nextBackoffMs(this.#retryMs, RETRY_MS_MAX) : RETRY_MS_MIN;
    this.retryAtMs = nowMs + this.#retryMs;
    this.#parts.health.stepStopped(failure);
    this.#parts.agreement.noteFailure(entry, failure, this.isTracked);
    if (!isRepeated) this.#parts.onFailure(failure);
  }

  #dropApplied(): void {
    const { appliedTo, composite } = this.#parts.applier;
    this.isTracked ||= isTracked(composite);
    for (let entry = this.next; entry !== undefined && entry.slot <= appliedTo; entry = this.next) {
      this.bytes -= ENTRY_OVERHEAD_BYTES + entry.bytes.length;
      this.next = this.#entries[++this.#firstIndex];
    }
    if (2 * this.#firstIndex < this.#entries.length) return;
    this.#entries = this.#entries.slice(this.#firstIndex);
    this.#firstIndex = 0;
  }
}

function isTracked({ versions }: Composite): boolean {
  return rulesOf(versions.get(SESSION_MACHINE) ?? 0).agreesOnSkips;
}
