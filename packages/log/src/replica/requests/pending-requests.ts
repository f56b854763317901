import { IdMap, type QuorateError, type RequestId } from "@quorate/base";
import { type BatchCommand, isUrgent, type Reply, type Settlement, settlementError } from "@quorate/machine";
import type { Done } from "../../disk/disk.ts";
import type { CallbackQueue } from "../context/callback-queue.ts";
import type { PendingRequest } from "./pending-request.ts";
import { PendingRun, type RunDone } from "./pending-run.ts";

/** The pending requests of one session. There is at least one. */
class PendingOfSession {
  readonly #requestsByNumber = new IdMap<PendingRequest>();
  /**
   * The lowest number of a pending request, then the lowest one that arrived after it, and so on.
   * Requests are normally settled in the order in which they arrived. So when the first number is
   * removed, the next one is the lowest.
   */
  readonly #lowestNumbers: number[] = [];
  /** The numbers before this index are removed. `shift` would call into the runtime for each request. */
  #firstIndex = 0;
  /** Those that are neither settled nor split, in ascending order of their numbers. */
  readonly runs: PendingRun[] = [];
  /** No pending request has a higher number. */
  highestNumber = 0;

  get isEmpty(): boolean {
    return this.#requestsByNumber.size === 0 && this.runs.length === 0;
  }

  /**
   * The lowest number of a pending request. May be too high if a request was settled before one that
   * arrived earlier, and is then Infinity if no number is known.
   */
  get lowestNumber(): number {
    return Math.min(this.#lowestNumbers[this.#firstIndex] ?? Infinity, this.runs[0]?.nextNumber ?? Infinity);
  }

  /** Splits the run that has the request. */
  find(number: number): PendingRequest | undefined {
    if (number > this.highestNumber) return undefined;
    for (const run of this.runs) {
      if (number < run.nextNumber) break;
      if (number < run.request.number + run.count) return run.split()[number - run.request.number];
    }
    return this.#requestsByNumber.get(number);
  }

  /** Returns the requests in ascending order of their numbers. */
  all(): readonly PendingRequest[] {
    while (this.runs.length > 0) this.runs[0]!.split();
    return this.#requestsByNumber.values();
  }

  add(pending: PendingRequest): void {
    const { number } = pending.request;
    const numbers = this.#lowestNumbers;
    while (numbers.length > this.#firstIndex && numbers[numbers.length - 1]! > number) numbers.pop();
    numbers.push(number);
    this.highestNumber = Math.max(this.highestNumber, number);
    this.#requestsByNumber.set(number, pending);
  }

  delete(number: number): void {
    this.#requestsByNumber.delete(number);
    const numbers = this.#lowestNumbers;
    while (this.#firstIndex < numbers.length && !this.#requestsByNumber.has(numbers[this.#firstIndex]!))
      this.#firstIndex += 1;
    if (2 * this.#firstIndex < numbers.length) return;
    numbers.splice(0, this.#firstIndex);
    this.#firstIndex = 0;
  }
}

/** Remembers which callers wait for which request, and calls each caller back once. */
export class PendingRequests {
  readonly #callbacks: CallbackQueue;
  readonly #requestsBySession = new IdMap<PendingOfSession>();
  /** An empty one, for reuse. A busy session is empty after each batch, and its table would have to grow again. */
  #spare: PendingOfSession | null = null;
  #count = 0;

  constructor(callbacks: CallbackQueue) {
    this.#callbacks = callbacks;
  }

  /** The number of pending requests. */
  get count(): number {
    return this.#count;
  }

  find(request: RequestId): PendingRequest | undefined {
    return this.#requestsBySession.get(request.session)?.find(request.number);
  }

  /**
   * Adds a request, which must not be pending already.
   *
   * A client may only release results that it has received. If it releases the result of a pending
   * request, `releasedTo` is lowered. Otherwise, the log would delete each result at once, and its
   * limits on unreleased results would have no effect. But the replies would still be in memory
   * until the end of the turn.
   */
  add(request: RequestId, releasedTo: number, machine: string, command: Uint8Array, done: Done<Reply>): PendingRequest {
    const pendingOfSession = this.#findOrAdd(request.session);
    const pending: PendingRequest = {
      request,
      releasedTo: Math.min(releasedTo, pendingOfSession.lowestNumber - 1),
      machine,
      command,
      count: 1,
      bytes: command.length,
      callbacks: [done],
      isProposed: false,
      isSettled: false,
      isUrgent: isUrgent(machine, command),
      applyMs: 0,
      heldEntry: null,
    };
    pendingOfSession.add(pending);
    this.#count += 1;
    return pending;
  }

  /** Whether the calls of a run follow all pending requests of their session, and release the result of none. */
  areNew(calls: readonly BatchCommand[]): boolean {
    const { session, number } = calls[0]!.request;
    const pendingOfSession = this.#requestsBySession.get(session);
    if (pendingOfSession !== undefined && number <= pendingOfSession.highestNumber) return false;
    const lowestNumber = Math.min(number, pendingOfSession?.lowestNumber ?? Infinity);
    for (const { releasedTo } of calls) if (releasedTo >= lowestNumber) return false;
    return true;
  }

  /** @param calls - must be new (`areNew`). */
  addRun(calls: readonly BatchCommand[], done: RunDone): PendingRun {
    const run = new PendingRun(calls, done, this.#callbacks, this.#replaceRun);
    const pendingOfSession = this.#findOrAdd(run.request.session);
    pendingOfSession.runs.push(run);
    pendingOfSession.highestNumber = run.request.number + run.count - 1;
    this.#count += run.count;
    return run;
  }

  readonly #replaceRun = (run: PendingRun, openParts: readonly PendingRequest[]): void => {
    if (openParts.length === 0) return;
    const pendingOfSession = this.#requestsBySession.get(run.request.session)!;
    pendingOfSession.runs.splice(pendingOfSession.runs.indexOf(run), 1);
    for (const part of openParts) pendingOfSession.add(part);
  };

  #findOrAdd(session: number): PendingOfSession {
    let pendingOfSession = this.#requestsBySession.get(session);
    if (pendingOfSession === undefined) {
      pendingOfSession = this.#spare ?? new PendingOfSession();
      this.#spare = null;
      this.#requestsBySession.set(session, pendingOfSession);
    }
    return pendingOfSession;
  }

  #removeIfEmpty(session: number, pendingOfSession: PendingOfSession): void {
    if (!pendingOfSession.isEmpty) return;
    this.#requestsBySession.delete(session);
    pendingOfSession.highestNumber = 0;
    this.#spare = pendingOfSession;
  }

  /** Passes the result of a request to its callers. Call in slot order. */
  settle(request: RequestId, settlement: Settlement): void {
    if (this.#count === 0) return;
    const pendingOfSession = this.#requestsBySession.get(request.session);
    if (pendingOfSession === undefined) return;
    const run = pendingOfSession.runs[0];
    if (run?.nextNumber === request.number) {
      run.settleNext(settlement);
      this.#count -= 1;
      if (!run.isSettled) return;
      pendingOfSession.runs.shift();
      return this.#removeIfEmpty(request.session, pendingOfSession);
    }
    const pending = pendingOfSession.find(request.number);
    if (pending === undefined) return;
    const error = settlementError(request, settlement);
    if (error !== null) return this.#callBack(pending, error, undefined as unknown as Reply);
    const { bytes, revision, logTimeMs } = settlement;
    this.#callBack(pending, null, { bytes, revision, logTimeMs });
  }

  refuse(pending: PendingRequest, error: QuorateError): void {
    if (!pending.isSettled) this.#callBack(pending, error, undefined as unknown as Reply);
  }

  /** Refuses all pending requests. */
  refuseAll(errorOf: (pending: PendingRequest) => QuorateError): void {
    for (const pendingOfSession of this.#requestsBySession.values()) {
      for (const pending of pendingOfSession.all()) this.refuse(pending, errorOf(pending));
    }
  }

  /** Refuses all requests that were proposed. Those that still wait for a batch stay pending. */
  refuseAllProposed(errorOf: (request: RequestId) => QuorateError): void {
    for (const pendingOfSession of this.#requestsBySession.values()) {
      for (const pending of pendingOfSession.all())
        if (pending.isProposed) this.refuse(pending, errorOf(pending.request));
    }
  }

  #callBack(pending: PendingRequest, error: QuorateError | null, reply: Reply): void {
    pending.isSettled = true;
    this.#count -= 1;
    const { session, number } = pending.request;
    const pendingOfSession = this.#requestsBySession.get(session)!;
    pendingOfSession.delete(number);
    this.#removeIfEmpty(session, pendingOfSession);
    for (const done of pending.callbacks) this.#callbacks.add(done, error, reply);
  }
}
