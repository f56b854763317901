import type { Clock, Ticket } from "@quorate/base";
import { type Activation, encodeBatch, LogTimeStamper, noteActivation, type Review } from "@quorate/machine";
import type { Ballot, ProposeResult } from "@quorate/paxos";
import type { LogLimits } from "../../limits.ts";
import { CommandGate } from "./command-gate.ts";
import type { PendingRequest } from "./pending-request.ts";
import { listCommands, type Pending, PendingRun, splitRuns } from "./pending-run.ts";

/**
 * Returns an upper bound for the size of an encoded batch, in bytes. It allows 48 bytes for the
 * other fields of each command, and 1,024 bytes for the rest of the batch.
 *
 * @param commandBytes - the total size of the commands in the batch, in bytes.
 * @param commands - the number of these commands.
 */
export function batchBytesAtMost(commandBytes: number, commands: number): number {
  return commandBytes + commands * 48 + 1024;
}

/** Supplies the notes that batches carry to all replicas (see `noteActivation`). */
export interface BatchNotes {
  /** When a note needs an empty batch, if no other batch has taken it; Infinity if none does. */
  readonly dueMs: number;
  /** Returns the note for the next batch; usually null. */
  peek(nowMs: number): Uint8Array | null;
  /** Called if the engine has accepted a batch with that note. */
  proposed(nowMs: number): void;
}

/** Supplies the orders by which the leader stops and resumes machines (see `StopOrders`). */
export interface BatchOrders {
  /** What each batch must carry before its commands; usually null. */
  readonly activation: Activation | null;
  /** When it needs an empty batch; Infinity if there is none. */
  readonly batchDueMs: number;
  proposed(nowMs: number): void;
}

/** Decides which commands of a batch are valid (see `Reviews`). */
export interface BatchReviews {
  /** Until then, the next batch waits for other members, unless one of them answers. */
  readonly dueMs: number;
  /** While a batch waits, it takes no further requests. */
  readonly requestsMax: number;
  /** Begins or continues the review of the next batch. Returns null if it needs none. */
  review(
    requests: readonly Pending[],
    ballot: Ballot,
    stampMs: number,
    dateMs: number | undefined,
    nowMs: number,
  ): Review | "waiting" | null;
  /** Must be called when the requests have left the queue. */
  end(): void;
}

const NO_REVIEWS: BatchReviews = { dueMs: -Infinity, requestsMax: Infinity, review: () => null, end: () => undefined };
const NO_ORDERS: BatchOrders = { activation: null, batchDueMs: Infinity, proposed: () => undefined };
const NO_NOTES: BatchNotes = { dueMs: Infinity, peek: () => null, proposed: () => undefined };

/** A batch that this node has proposed since it became leader, and has not applied yet. */
interface UndecidedBatch {
  readonly stampMs: number;
  readonly requests: readonly Pending[];
  readonly ticket: Ticket | null;
}

/**
 * A clock step is an empty batch that only advances log time, for example to end expired sessions.
 * If work is still due after a clock step, the next clock step follows only after this pause, in
 * milliseconds of log time.
 */
const CLOCK_STEP_PAUSE_MS = 10;

/** While disks are overdrawn, timers must use up neither the log nor the space for snapshots. But expiries may free some. */
const OVERDRAWN_CLOCK_STEP_PAUSE_MS = 60_000;

/** While disk space is low, a batch of several commands has at most this share of the largest entry. */
export const LOW_SPACE_BATCH_SHARE: number = 1 / 16;

/** If the followers have chosen all batches, commands wait at most this long for the disk of the leader. */
const OWN_DISK_WAIT_MS = 10;

/**
 * Collects waiting commands into batches and proposes them. A command is _ready_ for a batch once it has passed the gate.
 *
 * Each batch is stamped with log time: the log time at which this node began to accept commands as
 * leader, plus the time since then. So each leadership needs a new `LogTimeStamper` (rule 8).
 *
 * A batch never waits for a timer: it contains the commands that arrived while the disk was busy
 * with the previous batch. If that disk is much slower than a quorum of the followers, these set
 * the pace instead. If no commands wait, the batcher may propose a clock step: an empty batch that
 * only advances log time.
 */
export class Batcher {
  readonly gate: CommandGate;
  readonly #limits: LogLimits;
  readonly #notes: BatchNotes;
  /** Set once, after the parts of the replica are made. */
  orders: BatchOrders = NO_ORDERS;
  /** Set once too. */
  reviews: BatchReviews = NO_REVIEWS;
  readonly #readDateMs: () => number | undefined;
  #ready: Pending[] = [];
  /** Index in `#ready` of the first command that is not in a batch yet. */
  #firstReadyIndex = 0;
  #readyCount = 0;
  #readyBytes = 0;
  #undecided: UndecidedBatch[] = [];
  openBallot: Ballot = 0;
  #stamper = new LogTimeStamper(0, 0);
  /** Versions of state machines to activate with the next batch; usually none. */
  #activations: readonly Activation[] = [];
  /**
   * Whether a version of any state machine is in force. Until then commands wait, since all of them
   * would be refused.
   */
  #hasActiveMachines = false;
  /** Log time of the last clock step in this ballot; -Infinity if there was none. */
  #clockStepMs = -Infinity;
  /** When the disk was last seen without a record of this replica to write. */
  #diskIdleMs = 0;
  /** The number of batches with commands that were proposed so far. */
  commandBatchCount = 0;
  clockSteps = 0;
  /**
   * The size of the largest entry that all nodes can store, in bytes. A batch with more than one
   * command must not exceed it.
   */
  entryBytesMax: number = Infinity;
  /**
   * Whether too many records wait for the disk of this node. Then only one batch of this group may
   * wait for the disk, even if the other voters are fast enough to choose entries without this node.
   * If the disk is stalled, this batch shows it, so that this node stops leading.
   */
  mustWaitForDisk = false;
  /**
   * Whether the disks of a quorum will soon be full. Then only one small batch is undecided at a time.
   * More would exceed the margin that a node keeps for them (rule 65).
   */
  mustSaveSpace = false;
  /** Whether every quorum has a disk that has used up this margin. */
  isOverdrawn = false;

  /** @param readDateMs - returns the date for the next batch, if it needs one. */
  constructor(
    limits: LogLimits,
    clock: Pick<Clock, "nowMs">,
    notes: BatchNotes = NO_NOTES,
    readDateMs: () => number | undefined = () => undefined,
  ) {
    this.#readDateMs = readDateMs;
    this.gate = new CommandGate(limits, clock, (pending) => {
      this.#ready.push(pending);
      this.#countReady(pending, 1);
    });
    this.#notes = notes;
    this.#limits = limits;
  }

  /** The number of commands that wait for a batch, at the gate or behind it. */
  get waitingCount(): number {
    return this.#readyCount + this.gate.heldCount;
  }

  get waitingBytes(): number {
    return this.#readyBytes + this.gate.heldBytes;
  }

  #countReady({ count, bytes }: Pending, sign: 1 | -1): void {
    this.#readyCount += sign * count;
    this.#readyBytes += sign * bytes;
  }

  /** The number of batches that were proposed and are not applied yet. */
  get undecidedCount(): number {
    return this.#undecided.length;
  }

  add(pending: PendingRequest): void {
    this.gate.add(pending);
  }

  /** See `CommandGate.passesAtOnce`. */
  addRun(run: PendingRun): void {
    this.gate.addRun(run);
  }

  /**
   * Starts proposing in `openBallot`, in which this node now leads. Log time continues from
   * `logTimeMs` (see `LogClock`), and advances with this node's monotonic clock.
   */
  startLeading(openBallot: Ballot, logTimeMs: number, nowMs: number, hasActiveMachines: boolean): void {
    this.openBallot = openBallot;
    this.#activations = [];
    this.#hasActiveMachines = hasActiveMachines;
    this.#forgetUndecided();
    this.#clockStepMs = -Infinity;
    this.#stamper = new LogTimeStamper(logTimeMs, nowMs);
  }

  /** Returns the log time of a batch that is proposed at `nowMs`. */
  stampMs(nowMs: number): number {
    return this.#stamper.stampMs(nowMs);
  }

  /**
   * Stops proposing, because this node no longer leads. Forgets the undecided batches: later
   * leaders decide whether they are chosen.
   */
  stopLeading(): void {
    this.openBallot = 0;
    this.reviews.end();
    this.#forgetUndecided();
    this.#activations = [];
  }

  #forgetUndecided(): void {
    for (const { requests, ticket } of this.#undecided.splice(0)) this.gate.endBatch(requests, ticket, "repeated");
  }

  /**
   * Activates these versions of state machines with the next batch, before any waiting command. Does
   * nothing if the engine refuses this batch.
   */
  activate(activations: readonly Activation[]): void {
    this.#activations = activations;
  }

  /** Removes all waiting commands and returns them, so that the caller can refuse them. */
  removeWaiting(): readonly PendingRequest[] {
    this.reviews.end();
    const held = this.gate.removeHeld();
    const ready = splitRuns(this.#ready.slice(this.#firstReadyIndex));
    this.#ready = [];
    this.#firstReadyIndex = 0;
    this.#readyCount = 0;
    this.#readyBytes = 0;
    this.gate.removeReady(ready);
    return [...ready, ...held];
  }

  /**
   * Whether there is something to propose.
   *
   * @param dueMs - the log time at which a clock step would change the state, for example because a
   * session expires; Infinity if this node must not propose one.
   */
  isDue(nowMs: number, dueMs: number): boolean {
    if (this.#activations.length > 0) return true;
    if (this.#readyCount > 0 && nowMs < this.reviews.dueMs) return false;
    return (
      this.#hasActiveMachines && (this.#readyCount > 0 || this.#isClockStepDue(nowMs, dueMs) || this.#isNoteDue(nowMs))
    );
  }

  /**
   * When there is something to propose if nothing else happens before, on the clock of `nowMs`;
   * Infinity if there is not. `dueMs` as for `isDue`.
   */
  nextDueMs(nowMs: number, dueMs: number): number {
    if (this.#activations.length > 0) return nowMs;
    if (this.#readyCount > 0) return Math.max(nowMs, this.reviews.dueMs);
    if (this.openBallot === 0 || !this.#hasActiveMachines) return Infinity;
    const clockStepMs = nowMs + Math.max(0, this.#earliestClockStepMs(dueMs) - this.#stamper.stampMs(nowMs));
    return Math.min(clockStepMs, this.#notes.dueMs, this.orders.batchDueMs);
  }

  /**
   * Proposes the first of these that there is:
   * - the activation of new versions of state machines
   * - the waiting commands
   * - a clock step (an empty batch that only advances log time), if log time has reached `dueMs`
   *
   * @param isWriting - whether the disk is busy with a record of this replica. If so, commands are
   * proposed only in full batches, unless the followers have outrun it.
   * @returns whether the engine accepted something.
   */
  propose(
    propose: (openBallot: Ballot, batch: Uint8Array) => ProposeResult,
    nowMs: number,
    dueMs: number,
    isWriting: boolean,
  ): boolean {
    if (!isWriting) this.#diskIdleMs = nowMs;
    if (this.openBallot === 0) return false;
    if (this.#activations.length > 0) {
      const activations = this.#activations;
      // If the engine refuses them, the members may change before the next attempt. So `Upgrades`
      // must check first whether the new members support these versions.
      this.#activations = [];
      return this.#proposeEmpty(propose, nowMs, activations);
    }
    if (!this.#hasActiveMachines) return false;
    const isOutrun = this.#undecided.length === 0 && nowMs - this.#diskIdleMs >= OWN_DISK_WAIT_MS;
    const waitsForDisk = isWriting && !isOutrun;
    let hasProposed = false;
    while (
      !(this.mustWaitForDisk && (isWriting || hasProposed)) &&
      this.#readyCount > 0 &&
      this.#undecided.length < (this.mustSaveSpace ? 1 : this.#limits.batchesUndecidedMax)
    ) {
      if ((waitsForDisk || hasProposed) && !this.isBatchFull) break;
      if (!this.#proposeOne(propose, nowMs)) return hasProposed;
      hasProposed = true;
    }
    if (this.#readyCount === 0 && this.#isNoteDue(nowMs)) return this.#proposeBatch(propose, nowMs, []) || hasProposed;
    if (hasProposed || !this.#isClockStepDue(nowMs, dueMs) || !this.#proposeEmpty(propose, nowMs, []))
      return hasProposed;
    this.#clockStepMs = this.#stamper.stampMs(nowMs);
    this.clockSteps += 1;
    return true;
  }

  /**
   * Removes the oldest undecided batch, because this replica has applied it. Batches are applied in
   * the order in which they were proposed.
   *
   * A void batch (`tookEffect` is false, rule 9) changed nothing on any replica. Its commands
   * return to the front of the queue, to be proposed again in a new batch.
   */
  batchApplied(tookEffect: boolean): void {
    const batch = this.#undecided.shift();
    if (batch === undefined)
      throw new Error(`a batch of ballot ${this.openBallot} was applied that this node did not propose in it`);
    if (tookEffect) {
      // If no version was in force before, this batch has activated the first ones.
      this.#hasActiveMachines = true;
      return this.gate.endBatch(batch.requests, batch.ticket, "answered");
    }
    const requestsToRepeat = splitRuns(batch.requests).filter((pending) => !pending.isSettled);
    this.#ready = [...requestsToRepeat, ...this.#ready.slice(this.#firstReadyIndex)];
    this.#firstReadyIndex = 0;
    for (const pending of requestsToRepeat) this.#countReady(pending, 1);
    this.gate.restore(requestsToRepeat);
    this.gate.endBatch(batch.requests, batch.ticket, "repeated");
  }

  get isBatchFull(): boolean {
    return this.#readyCount >= this.#limits.batchCommandsMax || this.#readyBytes >= this.#limits.batchBytesMax;
  }

  /**
   * Whether to propose a clock step now: log time has reached `dueMs`, no command waits, and no
   * undecided batch will advance log time to `dueMs` anyway.
   *
   * If work is still due after a clock step, the next one follows only after `CLOCK_STEP_PAUSE_MS`.
   * Without this pause, a state machine that throws in `advance` would fill the log with clock
   * steps.
   */
  #isClockStepDue(nowMs: number, dueMs: number): boolean {
    if (this.#readyCount > 0 || this.#stamper.stampMs(nowMs) < this.#earliestClockStepMs(dueMs)) return false;
    const last = this.#undecided.at(-1);
    return last === undefined || last.stampMs < dueMs;
  }

  /** Returns the log time of the next clock step. */
  #earliestClockStepMs(dueMs: number): number {
    if (this.isOverdrawn) return Math.max(dueMs, this.#clockStepMs + OVERDRAWN_CLOCK_STEP_PAUSE_MS);
    return dueMs > this.#clockStepMs ? dueMs : this.#clockStepMs + CLOCK_STEP_PAUSE_MS;
  }

  /** Proposes a batch without commands. Returns whether the engine accepted it. */
  #proposeEmpty(
    propose: (openBallot: Ballot, batch: Uint8Array) => ProposeResult,
    nowMs: number,
    activations: readonly Activation[],
  ): boolean {
    const stampMs = this.#stamper.stampMs(nowMs);
    if (propose(this.openBallot, encodeBatch(stampMs, [], activations, this.#readDateMs())) !== "taken") return false;
    this.#undecided.push({ stampMs, requests: [], ticket: null });
    return true;
  }

  #isNoteDue(nowMs: number): boolean {
    return this.openBallot !== 0 && (nowMs >= this.orders.batchDueMs || nowMs >= this.#notes.dueMs);
  }

  /** Proposes `requests`, with their review, and a note and an order if these are due. Returns whether the engine accepted them. */
  #proposeBatch(
    propose: (openBallot: Ballot, batch: Uint8Array) => ProposeResult,
    nowMs: number,
    requests: readonly Pending[],
  ): boolean {
    const stampMs = this.#stamper.stampMs(nowMs);
    const dateMs = this.#readDateMs();
    const review = this.reviews.review(requests, this.openBallot, stampMs, dateMs, nowMs);
    if (review === "waiting") return false;
    const note = this.#notes.peek(nowMs);
    const order = this.orders.activation;
    const extras = [order, note === null ? null : noteActivation(note), review?.conclude() ?? null];
    const activations = extras.filter((extra) => extra !== null);
    const batch = encodeBatch(stampMs, listCommands(requests), activations, dateMs);
    if (propose(this.openBallot, batch) !== "taken") return false;
    review?.keepFor(batch, stampMs);
    if (note !== null) this.#notes.proposed(nowMs);
    if (order !== null) this.orders.proposed(nowMs);
    this.#undecided.push({ stampMs, requests, ticket: this.gate.beginBatch(requests, nowMs) });
    return true;
  }

  #proposeOne(propose: (openBallot: Ballot, batch: Uint8Array) => ProposeResult, nowMs: number): boolean {
    const requests: Pending[] = [];
    const skipped: Pending[] = [];
    let count = 0;
    let bytes = 0;
    let index = this.#firstReadyIndex;
    while (index < this.#ready.length && requests.length < this.reviews.requestsMax) {
      const pending = this.#ready[index]!;
      const fits = this.#fits(count + pending.count, bytes + pending.bytes);
      if (pending instanceof PendingRun && (pending.isSplit || (!fits && count === 0))) {
        this.#ready.splice(index, 1, ...pending.split());
        continue;
      }
      if (!fits && count > 0) break;
      index += 1;
      // Skip commands that were settled while they waited: the log already contained another copy.
      if (pending.isSettled) skipped.push(pending);
      else {
        requests.push(pending);
        count += pending.count;
        bytes += pending.bytes;
      }
    }
    if (requests.length > 0) {
      if (!this.#proposeBatch(propose, nowMs, requests)) return false;
      for (const pending of requests) pending.isProposed = true;
      this.commandBatchCount += 1;
    }
    this.reviews.end();
    while (this.#firstReadyIndex < index) this.#countReady(this.#ready[this.#firstReadyIndex++]!, -1);
    if (this.#firstReadyIndex === this.#ready.length) {
      this.#ready = [];
      this.#firstReadyIndex = 0;
    } else if (this.#firstReadyIndex > 4_096 && this.#firstReadyIndex * 2 > this.#ready.length) {
      this.#ready = this.#ready.slice(this.#firstReadyIndex);
      this.#firstReadyIndex = 0;
    }
    if (skipped.length > 0) this.gate.removeReady(skipped);
    if (this.gate.heldCount > 0) this.gate.release();
    return true;
  }

  /** Whether a batch of several commands may have this size. */
  #fits(count: number, bytes: number): boolean {
    const { batchCommandsMax, batchBytesMax } = this.#limits;
    const entryBytesMax = this.entryBytesMax * (this.mustSaveSpace ? LOW_SPACE_BATCH_SHARE : 1);
    return count <= batchCommandsMax && bytes <= batchBytesMax && batchBytesAtMost(bytes, count) <= entryBytesMax;
  }
}
