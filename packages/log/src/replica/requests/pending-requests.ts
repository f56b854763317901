import { type FairQueueEntry, IdMap, type QuorateError, type RequestId } from "@quorate/base";
import { type BatchCommand, isUrgent, type Reply, type Settlement, settlementError } from "@quorate/machine";
import type { Done } from "../../disk/disk.ts";
import type { CallbackQueue } from "../context/callback-queue.ts";

/**
 * A request that at least one caller waits for. The object also serves as the request's command in
 * a batch.
 */
export interface PendingRequest extends BatchCommand {
  readonly request: RequestId;
  /** Lower than in the client's request if that one released results of pending requests. */
  readonly releasedTo: number;
  readonly machine: string;
  readonly command: Uint8Array;
  /** The callbacks of all callers that sent this request while it was pending. */
  readonly callbacks: Done<Reply>[];
  /**
   * Whether this node has proposed the request. If so, the request may still be applied, even if
   * this node no longer leads. If this node then refuses the request, it must report the outcome as
   * `unknown` (rule 24).
   */
  isProposed: boolean;
  /** Whether the callbacks were called. */
  isSettled: boolean;
  /** Whether it takes the urgent lane (see `CommandGate`). */
  isUrgent: boolean;
  /** The time that applying it is expected to take. Set by `CommandGate`. */
  applyMs: number;
  /** Null unless `CommandGate` has held it. */
  heldEntry: FairQueueEntry<number | string, PendingRequest> | null;
}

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

  get count(): number {
    return this.#requestsByNumber.size;
  }

  /**
   * The lowest number of a pending request. May be too high if a request was settled before one that
   * arrived earlier, and is then Infinity if no number is known.
   */
  get lowestNumber(): number {
    return this.#lowestNumbers[this.#firstIndex] ?? Infinity;
  }

  find(number: number): PendingRequest | undefined {
    return this.#requestsByNumber.get(number);
  }

  /** Returns the requests in ascending order of their numbers. */
  all(): readonly PendingRequest[] {
    return this.#requestsByNumber.values();
  }

  add(pending: PendingRequest): void {
    const { number } = pending.request;
    const numbers = this.#lowestNumbers;
    while (numbers.length > this.#firstIndex && numbers[numbers.length - 1]! > number) numbers.pop();
    numbers.push(number);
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
    let pendingOfSession = this.#requestsBySession.get(request.session);
    const pending: PendingRequest = {
      request,
      releasedTo: pendingOfSession === undefined ? releasedTo : Math.min(releasedTo, pendingOfSession.lowestNumber - 1),
      machine,
      command,
      callbacks: [done],
      isProposed: false,
      isSettled: false,
      isUrgent: isUrgent(machine, command),
      applyMs: 0,
      heldEntry: null,
    };
    if (pendingOfSession === undefined) {
      pendingOfSession = this.#spare ?? new PendingOfSession();
      this.#spare = null;
      this.#requestsBySession.set(request.session, pendingOfSession);
    }
    pendingOfSession.add(pending);
    this.#count += 1;
    return pending;
  }

  /** Passes the result of a request to its callers. Call in slot order. */
  settle(request: RequestId, settlement: Settlement): void {
    if (this.#count === 0) return;
    const pending = this.find(request);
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
    const pendingOfSession = this.#requestsBySession.get(pending.request.session);
    pendingOfSession?.delete(pending.request.number);
    if (pendingOfSession?.count === 0) {
      this.#requestsBySession.delete(pending.request.session);
      this.#spare = pendingOfSession;
    }
    for (const done of pending.callbacks) this.#callbacks.add(done, error, reply);
  }
}
