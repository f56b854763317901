/**
 * Decides when the commands that a leader has accepted become ready for a batch. Little work is in flight, so that a
 * polite client and the renewal of a lock never stand behind a long queue.
 *
 * 1. An urgent command passes at once, unless its session has too many of them under way.
 * 2. Any other command passes if the next batch and the window have room, and those before it are quick to apply.
 * 3. Otherwise the gate holds it. As batches are applied, the held commands pass, by session and in turn.
 *
 * Invariants:
 * - Except for urgent ones, the commands of a session pass in the order of their arrival. So do those of a lane.
 * - While a command is held, another one is ready or undecided. Its end lets the next ones pass.
 * - Safety depends on nothing here.
 */
import {
  type Clock,
  FairQueue,
  type QueuedRequestId,
  type Ticket,
  type TicketEnd,
  TimedWindow,
  type Usage,
  UsageMeter,
} from "@quorate/base";
import { type BatchCommand, findSettledNumber, isUrgent } from "@quorate/machine";
import type { LogLimits } from "../../limits.ts";
import { ApplyTimes } from "./apply-times.ts";
import type { PendingRequest } from "./pending-request.ts";
import type { Pending, PendingRun } from "./pending-run.ts";

/** A new leader may inherit a backlog, so it measures its base latency with a small first batch. */
const WINDOW = { allowanceMs: 150, countMin: 16, firstCount: 4_096, probeBytes: 16 << 10 };
/** Even on distant links, the commands in flight take at most this long to apply. */
const APPLY_MS_MAX = 400;
/** For each session. Further ones take turns like other commands, but in a flow of their own. */
const URGENT_COMMANDS_MAX = 64;
/** A session gets a mix of these in each turn. */
const TURN = { commands: 16, bytes: 32_768, applyMs: 5 };
const BUSIEST_COUNT = 3;

/** A session, or a lane. The surplus urgent commands of a session have a negative number. */
type Flow = number | string;
type BatchLimits = Pick<LogLimits, "batchCommandsMax" | "batchBytesMax">;

export class CommandGate {
  readonly applyTimes: ApplyTimes = new ApplyTimes();
  heldCount = 0;
  heldBytes = 0;
  readonly #limits: BatchLimits;
  readonly #clock: Pick<Clock, "nowMs">;
  readonly #onReady: (pending: Pending) => void;
  readonly #window = new TimedWindow(WINDOW);
  readonly #held: FairQueue<Flow, PendingRequest>;
  readonly #usage = new UsageMeter<number>();
  /** The urgent commands that are ready or undecided, by session. No other sum includes them. */
  readonly #urgentCounts = new Map<number, number>();
  #readyCount = 0;
  #readyBytes = 0;
  /** For the commands that are ready or undecided. */
  #passedCount = 0;
  #passedApplyMs = 0;

  constructor(limits: BatchLimits, clock: Pick<Clock, "nowMs">, onReady: (pending: Pending) => void) {
    this.#limits = limits;
    this.#clock = clock;
    this.#onReady = onReady;
    this.#held = new FairQueue(
      (pending) => this.#countTurns(pending),
      () => clock.nowMs(),
    );
  }

  /** How long commands have recently waited here. */
  get delayMs(): number {
    return this.#held.delayMs;
  }

  /** The sessions whose commands have recently had most of the turns. Empty without a backlog. */
  findBusiest(): readonly Usage<number>[] {
    return this.#usage.top(BUSIEST_COUNT, this.#clock.nowMs());
  }

  /** Whether a command may exceed the limits of the queue, because other sessions have filled it. */
  mayUseReserve(session: number, machine: string, command: Uint8Array): boolean {
    if (!isUrgent(machine, command)) return this.heldCount > 0 && !this.#held.has(session);
    return this.#takesLane(session, machine, command) || !this.#held.has(-1 - session);
  }

  add(pending: PendingRequest): void {
    const { session, lane } = pending.request as QueuedRequestId;
    const isSurplus = pending.isUrgent && !this.#takesLane(session, pending.machine, pending.command);
    if (isSurplus) pending.isUrgent = false;
    if (pending.isUrgent || (this.heldCount === 0 && this.#hasRoom())) return this.#pass(pending);
    pending.heldEntry = this.#held.add(isSurplus ? -1 - session : (lane ?? session), pending);
    this.heldCount += 1;
    this.heldBytes += pending.command.length;
  }

  /** Whether `add` would hold none of the calls of a run. So a run is never held, and never too long for a slow machine. */
  passesAtOnce(calls: readonly BatchCommand[]): boolean {
    const aheadCount = calls.length - 1;
    let aheadBytes = 0;
    for (let index = 0; index < aheadCount; index++) aheadBytes += calls[index]!.command.length;
    const aheadMs = aheadCount * this.applyTimes.estimate(calls[0]!.machine);
    return this.heldCount === 0 && this.#hasRoom(aheadCount, aheadBytes, aheadMs);
  }

  /** @param run - must pass at once. */
  addRun(run: PendingRun): void {
    this.#pass(run);
  }

  /** Removes a command if it is held in the flow of its session. Those of a lane stay, because others build on them. */
  drop(pending: PendingRequest): boolean {
    const { heldEntry, request } = pending;
    if (heldEntry?.key !== request.session || !this.#held.remove(heldEntry)) return false;
    this.heldCount -= 1;
    this.heldBytes -= pending.command.length;
    return true;
  }

  removeHeld(): readonly PendingRequest[] {
    return Array.from({ length: this.heldCount }, () => this.#takeHeld());
  }

  /** Must be called for ready commands that will be in no batch. */
  removeReady(requests: readonly Pending[]): void {
    this.#leaveReady(requests);
    this.endBatch(requests, null, "abandoned");
  }

  /** Must be called for the commands of a void batch that are ready again, before `endBatch`. */
  restore(requests: readonly Pending[]): void {
    for (const pending of requests) this.#count(pending);
  }

  /** Must be called when ready commands are proposed. Returns null if all are urgent: they would widen the window. */
  beginBatch(requests: readonly Pending[], nowMs: number): Ticket | null {
    const [count, bytes] = [this.#readyCount, this.#readyBytes];
    this.#leaveReady(requests);
    if (count === this.#readyCount) return null;
    return this.#window.send(count - this.#readyCount, bytes - this.#readyBytes, nowMs);
  }

  /** Must be called once for each batch, when it is applied or forgotten. */
  endBatch(requests: readonly Pending[], ticket: Ticket | null, how: TicketEnd): void {
    for (const pending of requests) {
      if (pending.isUrgent) this.#countUrgent(pending.request.session, -1);
      else {
        this.#passedCount -= pending.count;
        this.#passedApplyMs -= pending.applyMs;
      }
    }
    if (this.#passedCount < 0) throw new Error("more commands have left the gate than have passed it");
    // Rounding errors must not add up.
    if (this.#passedCount === 0) this.#passedApplyMs = 0;
    if (ticket !== null) {
      this.#window.end(ticket, this.#clock.nowMs(), how);
      if (how === "answered") this.applyTimes.noteApplied(requests);
    }
    if (this.heldCount > 0) this.release();
  }

  /** Lets held commands pass, as far as there is room. Must be called after `beginBatch`. */
  release(): void {
    while (this.heldCount > 0 && this.#hasRoom()) {
      const pending = this.#takeHeld();
      this.#usage.add(pending.request.session, this.#countTurns(pending), this.#clock.nowMs());
      this.#pass(pending);
    }
  }

  /** For an urgent command. Timeouts bring a burst of `settle` commands, which must leave the lane to renewals. */
  #takesLane(session: number, machine: string, command: Uint8Array): boolean {
    return (this.#urgentCounts.get(session) ?? 0) < URGENT_COMMANDS_MAX && findSettledNumber(machine, command) === 0;
  }

  /** Whether a command may pass, after further ones that have these sums. */
  #hasRoom(aheadCount: number = 0, aheadBytes: number = 0, aheadMs: number = 0): boolean {
    const { batchCommandsMax, batchBytesMax } = this.#limits;
    const count = this.#readyCount + aheadCount;
    const bytes = this.#readyBytes + aheadBytes;
    const isBatchFull = count >= batchCommandsMax || bytes >= batchBytesMax;
    // A limit of 0 bytes gives each command a batch of its own.
    if (isBatchFull && count > 0) return false;
    if (!this.#window.hasRoom(count, bytes)) return false;
    const applyMs = this.#passedApplyMs + aheadMs;
    return applyMs < WINDOW.allowanceMs || applyMs < Math.min(this.#window.targetMs, APPLY_MS_MAX);
  }

  #countTurns({ machine, command }: PendingRequest): number {
    return 1 / TURN.commands + command.length / TURN.bytes + this.applyTimes.estimate(machine) / TURN.applyMs;
  }

  #takeHeld(): PendingRequest {
    const pending = this.#held.take();
    this.heldCount -= 1;
    this.heldBytes -= pending.command.length;
    return pending;
  }

  #pass(pending: Pending): void {
    if (!pending.isUrgent) pending.applyMs = pending.count * this.applyTimes.estimate(pending.machine);
    this.#count(pending);
    this.#onReady(pending);
  }

  #count(pending: Pending): void {
    const { request, count, bytes, applyMs } = pending;
    if (pending.isUrgent) return this.#countUrgent(request.session, 1);
    this.#readyCount += count;
    this.#readyBytes += bytes;
    this.#passedCount += count;
    this.#passedApplyMs += applyMs;
  }

  #leaveReady(requests: readonly Pending[]): void {
    for (const pending of requests) {
      if (pending.isUrgent) continue;
      this.#readyCount -= pending.count;
      this.#readyBytes -= pending.bytes;
    }
  }

  #countUrgent(session: number, change: number): void {
    const count = (this.#urgentCounts.get(session) ?? 0) + change;
    if (count === 0) this.#urgentCounts.delete(session);
    else this.#urgentCounts.set(session, count);
  }
}
