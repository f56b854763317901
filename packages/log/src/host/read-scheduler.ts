/**
 * Bounds the work that the reads of all groups do in one turn, and shares it between the clients. So heartbeats, renewals
 * and writes get their turns however costly the reads are.
 *
 * 1. A read runs at once if the turn has budget left and no other read waits.
 * 2. Otherwise it joins the _flow_ of its connection. At the end of each turn, waiting reads run until the budget is used.
 * 3. The cost of a read is known only afterwards: its time, and an estimate for sending its answer. It is added to the
 *    _tag_ of its flow, and the flow with the lowest tag goes next (start-time fair queuing). So a client with cheap reads
 *    does not wait for a round of costly ones.
 * 4. A read cannot be interrupted. If it overdraws the budget, the next turns pay that back and run no reads.
 *
 * Invariants:
 * - The reads of one flow run in the order of their arrival. Each runs once, and none is refused here.
 * - While a read waits, another turn is scheduled.
 * - A flow is in `#order` exactly while it has a waiting read that is not running.
 */
import { type Clock, RecentMax, type Usage, UsageMeter } from "@quorate/base";
import type { ReadTurns } from "../replica/context/read-turns.ts";
import { DueTimes } from "./due-times.ts";

/** If other work makes the turns long, the budget is a share of that work, so that writes cannot starve reads. */
const BUDGET = { msMin: 5, msMax: 50, shareOfOtherWork: 0.25 };
/** A few empty turns let a write take all of its steps that need no I/O. */
const DEBT_MS_MAX = 8 * BUDGET.msMin;
/** What a read costs after its query: its answer is copied, framed and sent, or translated for etcd's clients. */
const ANSWER = { ms: 0.01, bytesPerMs: 64 << 10 };
/** A pause of the process is not the client's fault. So its time counts only up to a multiple of its recent peak. */
const PEAK = { firstMs: 0.125, riseMax: 8, decay: 0.98 };
const IDLE_FLOWS_MAX = 1_024;
const BUSIEST_COUNT = 3;

interface WaitingRead {
  readonly run: (waitedMs: number) => number;
  readonly addedMs: number;
  next: WaitingRead | null;
}

interface Flow {
  readonly id: number;
  readonly caller: string;
  /** In milliseconds of work. */
  tag: number;
  peakMs: number;
  first: WaitingRead | null;
  last: WaitingRead | null;
}

export class ReadScheduler implements ReadTurns {
  /** Whether `endTurn` must be called. A field, so that a turn without reads pays no call. */
  isActive = false;
  readonly #clock: Pick<Clock, "nowMs">;
  readonly #bytesPerTurn: number;
  readonly #wake: () => void;
  /** Idle flows keep their tags until no read waits. */
  readonly #flows = new Map<string, Flow>();
  readonly #waitingFlows = new Map<number, Flow>();
  readonly #order = new DueTimes();
  readonly #waits = new RecentMax();
  readonly #usage = new UsageMeter<string>();
  #lastFlowId = 0;
  /** The highest tag with which a read has begun. */
  #virtualMs = 0;
  #lastNewTag = 0;
  #budgetMs = BUDGET.msMin;
  #turnBytes = 0;
  /** When the last turn ended, if it has left reads waiting. */
  #yieldedMs: number | null = null;

  /** @param wake - makes sure that the host soon runs another turn. */
  constructor(clock: Pick<Clock, "nowMs">, bytesPerTurn: number, wake: () => void) {
    this.#clock = clock;
    this.#bytesPerTurn = bytesPerTurn;
    this.#wake = wake;
  }

  /** The longest wait of the reads that have run in the last seconds. */
  get delayMs(): number {
    return this.#waits.read(this.#clock.nowMs());
  }

  /** The connections whose waiting reads have recently done most of the work. */
  findBusiest(): readonly Usage<string>[] {
    return this.#usage.top(BUSIEST_COUNT, this.#clock.nowMs());
  }

  isCrowdedByOthers(caller: string): boolean {
    return this.#waitingFlows.size > 0 && (this.#flows.get(caller)?.first ?? null) === null;
  }

  runNow(run: () => number): boolean {
    this.isActive = true;
    if (this.#waitingFlows.size > 0 || !this.#hasBudget) return false;
    const beganMs = this.#clock.nowMs();
    const bytes = run();
    this.#spend(this.#clock.nowMs() - beganMs, bytes);
    return true;
  }

  add(caller: string, run: WaitingRead["run"]): void {
    this.isActive = true;
    const flow = this.#flows.get(caller) ?? this.#createFlow(caller);
    const read = { run, addedMs: this.#clock.nowMs(), next: null };
    if (flow.first === null) {
      flow.first = read;
      // An idle flow saves up no credit, but it wins a tie.
      flow.tag = Math.max(flow.tag, this.#virtualMs - ANSWER.ms);
      this.#waitingFlows.set(flow.id, flow);
      this.#order.set(flow.id, flow.tag);
    } else flow.last!.next = read;
    flow.last = read;
  }

  /** Runs waiting reads. Call it after the turns of the replicas, and before their callbacks. */
  endTurn(): void {
    if (this.#yieldedMs !== null) {
      const shareMs = BUDGET.shareOfOtherWork * (this.#clock.nowMs() - this.#yieldedMs);
      const debtMs = Math.min(DEBT_MS_MAX, Math.max(0, -this.#budgetMs));
      this.#budgetMs = Math.min(BUDGET.msMax, Math.max(BUDGET.msMin, shareMs)) - debtMs;
    }
    while (this.#waitingFlows.size > 0 && this.#hasBudget) this.#runNext();
    this.#turnBytes = 0;
    if (this.#waitingFlows.size > 0) {
      this.#yieldedMs = this.#clock.nowMs();
      return this.#wake();
    }
    this.isActive = false;
    this.#yieldedMs = null;
    this.#budgetMs = BUDGET.msMin;
    if (this.#flows.size > 0) this.#flows.clear();
    this.#virtualMs = this.#lastNewTag = 0;
  }

  get #hasBudget(): boolean {
    return this.#budgetMs > 0 && this.#turnBytes < this.#bytesPerTurn;
  }

  #createFlow(caller: string): Flow {
    if (this.#flows.size >= 2 * this.#waitingFlows.size + IDLE_FLOWS_MAX)
      for (const flow of this.#flows.values()) if (flow.first === null) this.#flows.delete(flow.caller);
    // With equal tags, a stream of new connections would starve the old ones.
    const tag = (this.#lastNewTag = Math.max(this.#virtualMs - ANSWER.ms, this.#lastNewTag + ANSWER.ms));
    const flow = { id: ++this.#lastFlowId, caller, tag, peakMs: PEAK.firstMs, first: null, last: null };
    this.#flows.set(caller, flow);
    return flow;
  }

  #runNext(): void {
    const flow = this.#waitingFlows.get(this.#order.take(Infinity)!)!;
    const read = flow.first!;
    const beganMs = this.#clock.nowMs();
    const bytes = read.run(beganMs - read.addedMs);
    const tookMs = this.#clock.nowMs() - beganMs;
    this.#spend(tookMs, bytes);

    const ownMs = Math.min(tookMs, PEAK.riseMax * flow.peakMs);
    flow.peakMs = Math.max(ownMs, PEAK.decay * flow.peakMs, PEAK.firstMs);
    const costMs = ownMs + estimateAnswerMs(bytes);
    this.#virtualMs = Math.max(this.#virtualMs, flow.tag);
    flow.tag += costMs;
    this.#usage.add(flow.caller, costMs, beganMs);
    this.#waits.add(beganMs - read.addedMs, beganMs);

    flow.first = read.next;
    if (flow.first !== null) return this.#order.set(flow.id, flow.tag);
    flow.last = null;
    this.#waitingFlows.delete(flow.id);
  }

  #spend(tookMs: number, bytes: number): void {
    this.#budgetMs -= tookMs + estimateAnswerMs(bytes);
    this.#turnBytes += bytes;
  }
}

function estimateAnswerMs(bytes: number): number {
  return ANSWER.ms + bytes / ANSWER.bytesPerMs;
}
