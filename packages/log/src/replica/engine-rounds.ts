import { Knob, QuorateError } from "@quorate/base";
import type { Engine, Output } from "@quorate/paxos";
import { logCorrupt, noLeader } from "../errors.ts";
import type { Applier } from "./apply/applier.ts";
import type { Audits } from "./audit/audits.ts";
import type { Batcher } from "./requests/batcher.ts";
import type { Counters } from "./context/counters.ts";
import type { EntryRelease } from "./engine/entry-release.ts";
import type { EngineView } from "./engine/engine-view.ts";
import type { ApplyQueue } from "./apply/apply-queue.ts";
import type { Health } from "./apply/health.ts";
import type { LogClock } from "./context/log-clock.ts";
import type { OutputDispatcher } from "./engine/output-dispatcher.ts";
import type { PendingRequests } from "./requests/pending-requests.ts";
import type { Reads } from "./requests/reads.ts";
import type { Reviews } from "./requests/reviews.ts";
import type { EntrySupplier } from "./entry-supplier.ts";
import type { ReplicaContext } from "./context/replica-context.ts";
import type { Upgrades } from "./apply/upgrades.ts";

/**
 * With `turnRoundsMax`, this bounds how long a backlog of entries holds the event loop. All groups replay their logs at
 * once, so they share this time in each turn of the host.
 */
const APPLY_MS_PER_ROUND = 10;
/** Applying this many commands takes several times as long as a further turn. */
const LARGE_ENTRY_COMMANDS = new Knob("followers.largeEntryCommands", 96);
/** A follower applies a longer backlog at once, so that a stream of `accept` messages cannot starve its state. */
const POSTPONED_ENTRIES_MAX = 2;

/** What `EngineRounds` needs from its replica. */
export interface RoundParts {
  readonly context: ReplicaContext;
  readonly engine: Engine;
  readonly view: EngineView;
  readonly batcher: Batcher;
  readonly reviews: Reviews;
  readonly requests: PendingRequests;
  readonly reads: Reads;
  readonly dispatcher: OutputDispatcher;
  readonly applier: Applier;
  readonly queue: ApplyQueue;
  readonly health: Health;
  readonly audits: Audits;
  readonly logClock: LogClock;
  readonly entrySupplier: EntrySupplier;
  readonly entryRelease: EntryRelease;
  readonly upgrades: Upgrades;
  readonly counters: Counters;
}

/**
 * Works with the consensus engine in rounds. Each round proposes waiting commands, takes the
 * engine's output, carries it out and applies the entries that were chosen.
 */
export class EngineRounds {
  /** While this is true, the state may contain a command that will be undone. */
  isApplying: boolean = false;
  /** Whether the last round has left entries that it could have applied (rule 68). */
  hasPostponed: boolean = false;
  readonly #parts: RoundParts;
  readonly #propose: Engine["propose"];
  /**
   * Whether the next turn must run a round even without new input: in the first turn, and after a
   * turn that reached `turnRoundsMax` or paused the replay.
   */
  #mustRunAgain = true;
  /** `Composite.dueMs` after `#stateDueSlot`. It asks every machine, and each turn needs it. */
  #stateDueMs = Infinity;
  #stateDueSlot = -1;

  constructor(parts: RoundParts) {
    this.#parts = parts;
    this.#propose = parts.engine.propose.bind(parts.engine);
  }

  /** Makes the next round ask the machines again. One that has failed to answer, or has lacked rows, may succeed now. */
  forgetStateDue(): void {
    this.#stateDueSlot = -1;
  }

  /**
   * Runs rounds until no work is left, `turnRoundsMax` is reached, or the replay pauses.
   *
   * @param mayPostpone - whether nothing in this turn needs the newest state.
   */
  run(nowMs: number, mayPostpone: boolean = false): void {
    this.hasPostponed = false;
    if (!this.#mustRunAgain && !this.#isDue(nowMs)) return;
    const { context, queue } = this.#parts;
    this.#mustRunAgain = false;
    for (let round = 1; this.#round(nowMs, mayPostpone); round++) {
      if (round < context.limits.turnRoundsMax && !queue.isReplayPaused) continue;
      this.#mustRunAgain = true;
      context.wake();
      break;
    }
  }

  /** When the next round has something to do, if there is no input before; otherwise Infinity. */
  dueMs(nowMs: number): number {
    // A postponed entry waits for the disk only until the next tick, because the disk may have stalled.
    if (this.#mustRunAgain || this.hasPostponed) return nowMs;
    const { batcher } = this.#parts;
    if (batcher.openBallot === 0 && batcher.waitingCount === 0) return Infinity;
    return this.#mayPropose() ? batcher.nextDueMs(nowMs, this.#clockStepDueMs()) : Infinity;
  }

  /** A leader that cannot apply its entries proposes no more. */
  #mayPropose(): boolean {
    const { health, queue, view, audits, applier, upgrades } = this.#parts;
    // The only voter answers no command before it has compared its replay with the seals (stop rule 10).
    if (view.isOnlyVoter && audits.hasUncheckedSeal && applier.composite.stops?.isInForce === true) return false;
    return health.state.kind === "well" && !queue.mustPause && !upgrades.holdsBatches;
  }

  /**
   * Whether a round would have something to do. Most turns only advance the clock, and need no
   * round.
   */
  #isDue(nowMs: number): boolean {
    const { engine, reads, batcher, queue } = this.#parts;
    return (
      engine.hasOutput ||
      queue.canApply(nowMs) ||
      reads.hasUnrequestedReads ||
      (this.#mayPropose() && batcher.isDue(nowMs, this.#clockStepDueMs()))
    );
  }

  /**
   * The log time at which a clock step (an empty batch that only advances log time) would change
   * the state. Infinity unless this node leads, since only the leader proposes clock steps.
   */
  #clockStepDueMs(): number {
    const { batcher, applier } = this.#parts;
    if (batcher.openBallot === 0) return Infinity;
    if (this.#stateDueSlot !== applier.appliedTo) {
      this.#stateDueSlot = applier.appliedTo;
      const isReadable =
        applier.composite.rows?.isWhole !== false ||
        this.#parts.context.store.prefetcher.prefetchDueTimes(this.#parts.context.wake);
      this.#stateDueMs = isReadable ? applier.composite.dueMs() : Infinity;
    }
    return this.#stateDueMs;
  }

  /** Runs one round. Returns whether another round has something to do. */
  #round(nowMs: number, mayPostpone: boolean): boolean {
    const { context, engine, view, batcher, logClock, reads, dispatcher, entrySupplier, queue } = this.#parts;
    batcher.entryBytesMax = context.directory.entryBytesLowest;
    batcher.mustWaitForDisk = context.hasWriteBacklog();
    if (this.#mayPropose()) batcher.propose(this.#propose, nowMs, this.#clockStepDueMs(), dispatcher.isWriting);
    reads.requestReadIndexes(engine, nowMs);
    const output = engine.output();
    context.observer?.output(output, nowMs);
    dispatcher.dispatch(output);
    this.#parts.entryRelease.outputDispatched();
    view.update(output, nowMs);
    this.#handleEvents(output);
    const openBallotBefore = batcher.openBallot;
    // If this node no longer leads, stop the batcher before applying entries. The batcher expects
    // that all its batches are applied in order, but the next leader may have replaced some of
    // them.
    if (openBallotBefore !== 0 && output.openBallot !== openBallotBefore) {
      batcher.stopLeading();
      logClock.stopLeading(nowMs);
    }
    queue.add(output.chosen);
    this.hasPostponed = mayPostpone && this.#postpone(output, nowMs);
    const applied = !this.hasPostponed && this.#applyAll(nowMs);
    for (const supply of output.supply) entrySupplier.supply(supply);
    for (const answer of output.reads) reads.handleReadIndex(answer);
    const becameLeader = this.#followLeadership(output, openBallotBefore, nowMs);
    return (applied || becameLeader) && this.#isDue(nowMs);
  }

  /**
   * Counts the engine's events, and reports some of them. Notifies peers that run from an outdated
   * copy of their data folder. Each of these peers gets one notice, even if the output has several
   * events about it.
   */
  #handleEvents({ events }: Output): void {
    if (events.length === 0) return;
    const { context, counters } = this.#parts;
    const notified = new Set<number>();
    for (const event of events) {
      counters.add(event.kind === "ignored" ? `ignored-${event.message}-${event.why}` : event.kind);
      if (event.kind === "removed") context.onRemoved();
      if (event.kind === "mark-requested") context.onMarkRequested();
      if (event.kind !== "old-copy" || notified.has(event.heard.life)) continue;
      const { node, incarnation, life, unit } = event.heard;
      notified.add(life);
      context.send(context.sender(), [node], { kind: "old-copy", incarnation, life, unit });
    }
  }

  /**
   * A follower learns from an `accept` that the entry before is chosen. If entries are large, it votes first, and then
   * applies that entry while the leader applies the new one (rule 68). Returns whether the entry waits for a later turn.
   */
  #postpone({ sends, leader }: Output, nowMs: number): boolean {
    const { context, applier, dispatcher, queue } = this.#parts;
    if (leader === context.node || applier.lastEntryCommands < LARGE_ENTRY_COMMANDS.value) return false;
    if (queue.waitingCount > POSTPONED_ENTRIES_MAX || !queue.canApply(nowMs)) return false;
    // The vote leaves at the end of this turn. Or it is being written, and the end of that write wakes the replica.
    if (sends.some(({ message }) => message.kind === "accepted")) context.wakeForSlot();
    else if (!dispatcher.isWriting) return false;
    context.clock.reached?.("apply-postponed");
    return true;
  }

  #applyAll(nowMs: number): boolean {
    const { context, engine, applier, batcher, queue, audits } = this.#parts;
    const auditMsBefore = audits.spentMs;
    const beganMs = queue.next === undefined ? nowMs : context.clock.nowMs();
    const untilMs = (queue.isReplaying ? nowMs : beganMs) + APPLY_MS_PER_ROUND;
    this.isApplying = true;
    try {
      if (!queue.run(nowMs, untilMs)) return false;
    } catch (thrown) {
      if (!(thrown instanceof QuorateError) || thrown.code !== "LOG_CORRUPT") throw thrown;
      throw logCorrupt(`group ${context.group}, slot ${applier.appliedTo + 1}`, 0, thrown.message, thrown);
    } finally {
      this.isApplying = false;
    }
    const stepMs = Math.max(0, context.clock.nowMs() - beganMs - (audits.spentMs - auditMsBefore));
    const tookMs = stepMs + this.#parts.reviews.takeSpentMs();
    applier.msSinceCheckpoint += tookMs;
    applier.msSinceStart += tookMs;
    if (batcher.gate.applyTimes.hasApplied) batcher.gate.applyTimes.learn(tookMs);
    engine.applied(applier.appliedTo);
    return true;
  }

  /**
   * Handles a change of leadership. If this node can now accept commands as leader, starts the
   * batcher. If it no longer leads, refuses its undecided requests and the waiting commands.
   *
   * @returns whether this node became an open leader, that is, one that accepts commands.
   */
  #followLeadership(output: Output, openBallotBefore: number, nowMs: number): boolean {
    const { context, view, batcher, requests, applier, logClock, upgrades } = this.#parts;
    const isLeader = output.leader === context.node;
    if (output.openBallot === openBallotBefore) {
      // A leader that waits for its standby may not open for a long time.
      if (openBallotBefore === 0 && (!isLeader || this.#parts.engine.standby?.state === "waiting"))
        this.#refuseWaiting();
      return false;
    }
    if (openBallotBefore !== 0)
      requests.refuseAllProposed((request) => noLeader(context.group, view.findLeaderHint(nowMs), "unknown", request));
    upgrades.stopLeading();
    if (output.openBallot !== 0) {
      const { versions } = applier.composite;
      const logTimeMs = logClock.startLeading(output.openBallot, applier, view.membership.members, nowMs);
      batcher.startLeading(output.openBallot, logTimeMs, nowMs, versions.size > 0);
      upgrades.startLeading(output.openBallot);
      context.wake();
    } else if (!isLeader) this.#refuseWaiting();
    return output.openBallot !== 0;
  }

  /** Refuses the commands that are in no batch. Their clients send them again to the new leader. */
  #refuseWaiting(): void {
    const { context, view, batcher, requests } = this.#parts;
    if (batcher.waitingCount === 0) return;
    const leader = view.findLeaderHint(context.clock.nowMs());
    for (const pending of batcher.removeWaiting()) {
      // Some of these commands may have been proposed before: if a batch was void, that is, had no
      // effect (rule 9), its commands wait again. To be safe, their outcome is reported as unknown.
      const outcome = pending.isProposed ? "unknown" : "not-applied";
      requests.refuse(pending, noLeader(context.group, leader, outcome, pending.request));
    }
  }
}
