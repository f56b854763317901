/**
 * Keeps the calls of a client to the main group in order when some must be sent again (go-back-N).
 *
 * 1. Calls are pipelined on one connection. A node that refuses one also refuses those behind it (`RefusalFences`).
 * 2. After a refusal or a loss, and before a change of connection, the pipeline drains: no call is sent while one is in flight.
 * 3. The retries are sent in their first order, and then the new calls.
 *
 * Invariant: when a call is sent, each earlier one has ended, or is ahead of it on the same connection.
 *
 * Urgent commands take no part. Neither do other groups: moves and transactions reorder their calls anyway, and a slow room
 * would hold up all others during a drain.
 */
import type { Link } from "../connections/link.ts";

export interface OrderedCall {
  /** Only `CallOrder` changes it. Null for a call that it does not count. */
  stage: "in-flight" | "to-retry" | null;
}

export class CallOrder {
  readonly #wake: () => void;
  /** The connection of the calls in flight; null once one of them was refused or lost. */
  #link: Link | null = null;
  #inFlightCount = 0;
  #retryCount = 0;

  /** @param wake - called when the retries may be sent. */
  constructor(wake: () => void) {
    this.#wake = wake;
  }

  mayRetry(link: Link): boolean {
    return this.#inFlightCount === 0 || link === this.#link;
  }

  mayStart(link: Link): boolean {
    return this.#retryCount === 0 && this.mayRetry(link);
  }

  /** Returns false, and notes nothing, if sending the call would break the invariant. */
  noteSent(call: OrderedCall, link: Link): boolean {
    if (this.#inFlightCount > 0 && link !== this.#link) return false;
    if (call.stage !== "to-retry" && this.#retryCount > 0) return false;
    if (call.stage === "to-retry") this.#retryCount -= 1;
    call.stage = "in-flight";
    this.#inFlightCount += 1;
    this.#link = link;
    return true;
  }

  /** Must be called if a request will be sent again under its number. */
  noteRetry(call: OrderedCall): void {
    if (call.stage !== "in-flight") return;
    call.stage = "to-retry";
    this.#inFlightCount -= 1;
    this.#retryCount += 1;
    this.#link = null;
  }

  /** Must be called if a request will not be sent again under its number. */
  remove(call: OrderedCall): void {
    if (call.stage === null) return;
    if (call.stage === "in-flight") this.#inFlightCount -= 1;
    else this.#retryCount -= 1;
    call.stage = null;
    if (this.#inFlightCount === 0 && this.#retryCount > 0) this.#wake();
  }
}
