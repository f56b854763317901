import { IdMap } from "@quorate/base";
import type { Settlement } from "../contract/composite.ts";
import { type CheckedPosition, must } from "../invariants.ts";
import { SETTLEMENT_OVERHEAD_BYTES } from "./limits.ts";

/**
 * The settled requests of one session. Each request number is settled once: when it is first
 * applied, when it is refused, or by a `settle` command. The settlement is kept until the client
 * releases it (rule 23 in docs/internals/protocol-paxos.md).
 */
export class SessionRequests {
  /**
   * The client has released the settlements of all requests up to this number. These settlements
   * are deleted, and the requests are never applied again.
   */
  releasedTo = 0;
  /** Size of the stored settlements in bytes, including `SETTLEMENT_OVERHEAD_BYTES` for each. */
  bytesKept = 0;
  readonly #settlements = new IdMap<Settlement>();
  /** The highest number with a stored `OVERLOADED`; 0 if there is none. A restore rebuilds it from the settlements. */
  #lastOverloaded = 0;

  get count(): number {
    return this.#settlements.size;
  }

  /** Whether a request was refused as `OVERLOADED`, and the client has not released that refusal. */
  get hasUnreleasedRefusal(): boolean {
    return this.#lastOverloaded > this.releasedTo;
  }

  /**
   * Returns the settlement of request `number`; undefined if it was never settled, or was released.
   */
  find(number: number): Settlement | undefined {
    return this.#settlements.get(number);
  }

  /**
   * Stores the settlement of request `number`, which must be above `releasedTo` and not settled
   * yet.
   */
  storeSettlement(number: number, settlement: Settlement): void {
    if (number <= this.releasedTo || this.#settlements.has(number))
      throw new Error(`request ${number} would be settled twice`);
    this.#settlements.set(number, settlement);
    if (settlement.error === "OVERLOADED") this.#lastOverloaded = Math.max(this.#lastOverloaded, number);
    this.bytesKept += settlement.bytes.length + SETTLEMENT_OVERHEAD_BYTES;
  }

  /**
   * Drops the settlements up to `releasedTo`, because the client has received them. Ignores a value
   * that is lower than an earlier one: it comes from a delayed copy of an old request.
   */
  release(releasedTo: number): void {
    if (releasedTo <= this.releasedTo) return;
    if (releasedTo - this.releasedTo <= this.#settlements.size) {
      for (let number = this.releasedTo + 1; number <= releasedTo; number++) this.#delete(number);
    } else {
      for (const [number] of this.#settlements.entries()) if (number <= releasedTo) this.#delete(number);
    }
    this.releasedTo = releasedTo;
    if (this.#lastOverloaded <= releasedTo) this.#lastOverloaded = 0;
  }

  /** Returns the settlements with their request numbers, in ascending order of the numbers. */
  sorted(): (readonly [number, Settlement])[] {
    return this.#settlements.entries();
  }

  copy(): SessionRequests {
    const copy = new SessionRequests();
    copy.releasedTo = this.releasedTo;
    copy.bytesKept = this.bytesKept;
    copy.#lastOverloaded = this.#lastOverloaded;
    for (const [number, settlement] of this.#settlements.entries()) copy.#settlements.set(number, settlement);
    return copy;
  }

  assertInvariants(session: number, position: CheckedPosition): void {
    let [bytes, hasRefusal] = [0, false];
    for (const [number, settlement] of this.#settlements.entries()) {
      must(number > this.releasedTo, "a session keeps no result that its client has released", session);
      must(settlement.revision <= position.revision, "a stored result is of a past revision", session);
      bytes += settlement.bytes.length + SETTLEMENT_OVERHEAD_BYTES;
      hasRefusal ||= settlement.error === "OVERLOADED";
    }
    must(this.bytesKept === bytes, "a session counts the bytes of its results", session);
    must(this.hasUnreleasedRefusal === hasRefusal, "a session knows whether it stores a refusal", session);
  }

  #delete(number: number): void {
    const settlement = this.#settlements.delete(number);
    if (settlement !== undefined) this.bytesKept -= settlement.bytes.length + SETTLEMENT_OVERHEAD_BYTES;
  }
}
