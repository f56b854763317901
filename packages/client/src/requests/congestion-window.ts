/** The share of the calls in flight that remains after a refusal, as in CUBIC. */
const DECREASE = 0.7;

/**
 * Limits the calls in flight after an `OVERLOADED`. Otherwise the client would send the whole rest of a burst in each round,
 * although only its first calls can pass.
 *
 * 1. There is no limit until a call is refused. The calls that were in flight ahead of it show how many fit.
 * 2. The window shrinks below that number, and grows by one call in each round trip.
 * 3. Once calls pass where that one was refused, the shortage is over, and the window grows exponentially.
 *
 * Invariant: the window always admits one call.
 */
export class CongestionWindow {
  #size = Infinity;
  #refusedBehind = 0;

  admits(inFlightCount: number): boolean {
    return inFlightCount + 1 <= this.#size;
  }

  /** @param aheadCount - the calls that were in flight when this one was sent. */
  noteRefused(aheadCount: number): void {
    const size = Math.max(1, DECREASE * aheadCount);
    if (size >= this.#size) return;
    this.#size = size;
    this.#refusedBehind = aheadCount;
  }

  notePassed(aheadCount: number): void {
    this.#size += aheadCount >= this.#refusedBehind ? 1 : 1 / this.#size;
  }

  reset(): void {
    this.#size = Infinity;
  }
}
