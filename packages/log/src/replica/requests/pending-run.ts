/**
 * A _run_ is calls of one session to one address, with consecutive numbers, that have arrived together. A leader admits,
 * queues and answers it as one request. In a batch, each call is a command of its own, so the log knows nothing of runs.
 *
 * 1. A run is accepted only if each of its calls would have been accepted, and would have passed the gate at once.
 * 2. While its calls are settled in their order, their replies are collected, and the caller gets them together.
 * 3. Anything else _splits_ it into a `PendingRequest` for each call: a further copy of one of them, a result out of order,
 *    a refusal, a void batch, or a batch that is too small for it.
 *
 * Invariants:
 * - Each call is answered once, by the run or by its part.
 * - The parts add up to the run's `count`, `bytes` and `applyMs`, so the gate need not learn of a split.
 */
import type { QuorateError, RequestId } from "@quorate/base";
import { type BatchCommand, type Reply, type Settlement, settlementError } from "@quorate/machine";
import type { CallbackQueue } from "../context/callback-queue.ts";
import type { PendingRequest } from "./pending-request.ts";

/** What waits for a batch, or is in one. */
export type Pending = PendingRequest | PendingRun;

/** Gets the error of the call at `index` of a run, or else the replies of the calls from there on. */
export type RunDone = (index: number, error: QuorateError | null, replies: readonly Reply[]) => void;

const NO_REPLIES: readonly Reply[] = [];

export class PendingRun {
  readonly calls: readonly BatchCommand[];
  /** That of the first call. */
  readonly request: RequestId;
  readonly machine: string;
  readonly count: number;
  readonly bytes: number;
  readonly isUrgent = false;
  applyMs = 0;
  isProposed = false;
  /** How many calls the run itself has answered. They are the first ones. */
  settledCount = 0;
  readonly #done: RunDone;
  readonly #callbacks: CallbackQueue;
  readonly #onSplit: (run: PendingRun, openParts: readonly PendingRequest[]) => void;
  #parts: readonly PendingRequest[] | null = null;
  /** The replies that wait in the queue of callbacks. The next one may join them. */
  #replies: Reply[] | null = null;

  constructor(
    calls: readonly BatchCommand[],
    done: RunDone,
    callbacks: CallbackQueue,
    onSplit: (run: PendingRun, openParts: readonly PendingRequest[]) => void,
  ) {
    this.calls = calls;
    this.request = calls[0]!.request;
    this.machine = calls[0]!.machine;
    this.count = calls.length;
    this.bytes = 0;
    for (const { command } of calls) this.bytes += command.length;
    this.#done = done;
    this.#callbacks = callbacks;
    this.#onSplit = onSplit;
  }

  /** The number of the first call without an answer. */
  get nextNumber(): number {
    return this.request.number + this.settledCount;
  }

  get isSettled(): boolean {
    return this.settledCount === this.count;
  }

  get isSplit(): boolean {
    return this.#parts !== null;
  }

  /** Answers the call with `nextNumber`. */
  settleNext(settlement: Settlement): void {
    const index = this.settledCount++;
    if (settlement.error !== "") {
      this.#replies = null;
      const error = settlementError(this.calls[index]!.request, settlement);
      return this.#callbacks.add(() => this.#done(index, error, NO_REPLIES), null, undefined);
    }
    if (this.#replies !== null) return void this.#replies.push(settlement);
    const replies = (this.#replies = [settlement]);
    const deliver = (): void => {
      if (this.#replies === replies) this.#replies = null;
      this.#done(index, null, replies);
    };
    this.#callbacks.add(deliver, null, undefined);
  }

  /** Returns a request for each call, the same ones each time. */
  split(): readonly PendingRequest[] {
    if (this.#parts !== null) return this.#parts;
    this.#parts = this.calls.map((call, index) => ({
      ...call,
      count: 1,
      bytes: call.command.length,
      callbacks: [(error: QuorateError | null, reply: Reply) => this.#done(index, error, error ? NO_REPLIES : [reply])],
      isProposed: this.isProposed,
      isSettled: index < this.settledCount,
      isUrgent: false,
      applyMs: this.applyMs / this.count,
      heldEntry: null,
    }));
    this.#onSplit(this, this.#parts.slice(this.settledCount));
    return this.#parts;
  }
}

/** Returns a request for each call. */
export function splitRuns(requests: readonly Pending[]): PendingRequest[] {
  return requests.flatMap((pending) => (pending instanceof PendingRun ? pending.split() : pending));
}

/** Returns the commands of a batch with these requests. */
export function listCommands(requests: readonly Pending[]): readonly BatchCommand[] {
  const commands: BatchCommand[] = [];
  for (const pending of requests) {
    if (pending instanceof PendingRun) commands.push(...pending.calls);
    else commands.push(pending);
  }
  return commands;
}
