/**
 * Keeps the calls of a client to the main group in order when some must be sent again (go-back-N).
 *
 * 1. Calls are pipelined on one connection. A node that refuses one also refuses those behind it (`RefusalFences`). So
 *    does the log, until the client releases the number of the refused call (rule 23).
 * 2. After a refusal or a loss, and before a change of route or session, the pipeline drains: no call is sent while one
 *    is in flight. A route is a connection, together with the permission to relay calls to the leader (`passOn`). A follower
 *    relays a call at once, but refuses one only in its next turn. So a call with that permission could overtake one without.
 * 3. The retries are sent in their first order, under their numbers.
 * 4. Once these have ended too, the calls that the log has refused release their numbers. They return to the front of the
 *    queue, in their first order. Then new calls follow.
 *
 * A `Run` counts as one call in flight. A call that is given up counts as in flight until the log has settled it, because a copy of it may still be on its way.
 *
 * Invariants:
 * - When a call is sent, each earlier one has ended, is ahead of it on the same route, or has a refusal in the log
 *   that is not released.
 * - A call that will be sent again keeps its refusal unreleased while a later call may still be applied.
 * - A call that others may pass (`letOthersPass`) succeeds only if none of them was applied before it.
 *
 * Urgent commands may overtake, and are not counted. Neither are calls to other groups: moves and transactions reorder their calls anyway, and a slow room
 * would hold up all others during a drain.
 */
import type { Link } from "../connections/link.ts";

export interface OrderedCall {
  /** Only `CallOrder` changes it. Null for a call that it does not count. */
  stage: "in-flight" | "to-retry" | "to-renumber" | null;
  /** Later calls have higher ones. */
  readonly serial: number;
  readonly session: object | null;
}

export class CallOrder<Call extends OrderedCall> {
  readonly #wake: () => void;
  readonly #passesOn: (link: Link) => boolean;
  /** The connection of the calls in flight; null once one of them was refused or lost. */
  #link: Link | null = null;
  #passOn = false;
  /** The session of the calls in flight. */
  #session: object | null = null;
  #inFlightCount = 0;
  #retryCount = 0;
  /** For each call that others may pass, the lowest revision of a later call. */
  readonly #passedAt = new Map<OrderedCall, number>();
  readonly #toRenumber = new Set<OrderedCall>();

  /**
   * @param wake - called when the pipeline has drained.
   * @param passesOn - whether the node at a link should relay. The answer may change at any moment.
   */
  constructor(wake: () => void, passesOn: (link: Link) => boolean) {
    this.#wake = wake;
    this.#passesOn = passesOn;
  }

  /** Whether the calls in flight may be relayed. After `noteSent`, that call must be sent with this value. */
  get passOn(): boolean {
    return this.#passOn;
  }

  get hasRetries(): boolean {
    return this.#retryCount > 0;
  }

  /** Whether calls that the log has refused wait for the pipeline to drain. */
  get hasRefusals(): boolean {
    return this.#toRenumber.size > 0;
  }

  mayRetry(link: Link): boolean {
    return this.#inFlightCount === 0 || (link === this.#link && this.#passesOn(link) === this.#passOn);
  }

  mayStart(link: Link, session: object): boolean {
    if (this.#inFlightCount > 0 && session !== this.#session) return false;
    return this.#retryCount === 0 && this.#toRenumber.size === 0 && this.mayRetry(link);
  }

  /** Returns false, and notes nothing, if the call would overtake an earlier one. */
  noteSent(call: OrderedCall, link: Link): boolean {
    if (this.#inFlightCount > 0 && link !== this.#link) return false;
    if (call.stage === "to-retry") this.#retryCount -= 1;
    else if (this.#retryCount + this.#toRenumber.size > 0) return false;
    if (this.#inFlightCount === 0) this.#passOn = this.#passesOn(link);
    call.stage = "in-flight";
    this.#inFlightCount += 1;
    this.#link = link;
    this.#session = call.session;
    return true;
  }

  /** Counts a call that was in flight as a part of a `Run`. */
  noteDetached(call: Call): void {
    call.stage = "in-flight";
    this.#inFlightCount += 1;
  }

  /** Must be called if a request will be sent again under its number. */
  noteRetry(call: Call): void {
    if (call.stage !== "in-flight") return;
    call.stage = "to-retry";
    this.#inFlightCount -= 1;
    this.#retryCount += 1;
    this.#link = null;
  }

  /** Must be called if the log has refused a call in flight, which `takeRefused` will return. */
  noteRefusalByLog(call: Call): void {
    call.stage = "to-renumber";
    this.#inFlightCount -= 1;
    this.#toRenumber.add(call);
  }

  /** Returns the calls that the log has refused, in their order; none before the pipeline has drained. */
  takeRefused(): readonly Call[] {
    if (this.#toRenumber.size === 0 || this.#inFlightCount + this.#retryCount > 0) return [];
    const calls = [...this.#toRenumber].sort((one, other) => one.serial - other.serial) as Call[];
    this.#toRenumber.clear();
    for (const call of calls) call.stage = null;
    return calls;
  }

  /** The next connection of a link does not follow the copies on the last one. */
  noteClosed(link: Link): void {
    if (link === this.#link) this.#link = null;
  }

  /**
   * Must be called before `remove` for a call that is given up although it may be applied. Returns a function that ends
   * its flight.
   *
   * @param hasStrayCopy - whether a copy may be elsewhere than on the connection of the calls in flight.
   */
  keepInFlight(call: Call, hasStrayCopy: boolean): () => void {
    if (call.stage === null) return () => undefined;
    const standIn: OrderedCall = { stage: "in-flight", serial: call.serial, session: call.session };
    this.#inFlightCount += 1;
    if (hasStrayCopy) this.#link = null;
    return () => this.remove(standIn);
  }

  /** Lets later calls go on, although a stray copy of `call` may still be applied. */
  letOthersPass(call: Call): void {
    if (call.stage === null) return;
    this.remove(call);
    this.#passedAt.set(call, Infinity);
  }

  /** Must be called before `remove` for a counted call that has succeeded. */
  noteApplied(serial: number, revision: number): void {
    if (this.#passedAt.size === 0) return;
    for (const [passed, lowest] of this.#passedAt)
      if (passed.serial < serial) this.#passedAt.set(passed, Math.min(lowest, revision));
  }

  /** Whether a later call was applied before `call`, which was applied at `revision`. */
  wasOvertaken(call: Call, revision: number): boolean {
    return (this.#passedAt.get(call) ?? Infinity) < revision;
  }

  /** Must be called if a request will not be sent again. */
  remove(call: OrderedCall): void {
    if (this.#passedAt.size > 0) this.#passedAt.delete(call);
    if (call.stage === null) return;
    if (call.stage === "in-flight") this.#inFlightCount -= 1;
    else if (call.stage === "to-retry") this.#retryCount -= 1;
    else this.#toRenumber.delete(call);
    call.stage = null;
    if (this.#inFlightCount === 0 && this.#retryCount + this.#toRenumber.size > 0) this.#wake();
  }
}
