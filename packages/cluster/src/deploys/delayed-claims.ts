import type { Clock } from "@quorate/base";
import type { Guess } from "./guesses.ts";

/** A slow method must not keep a transaction from its turn. */
const DELAY_MS_MAX = 250;

interface DelayedClaim {
  readonly id: string;
  readonly rooms: readonly Guess[];
  readonly submit: () => void;
}

const isRunning = ({ running }: Guess): boolean => running > 0;

/**
 * Keeps a claim out of the log while a runner works on one of its rooms (deploy rule 31). Otherwise it would overtake
 * these calls, and the log would refuse their run records.
 */
export class DelayedClaims {
  readonly #clock: Pick<Clock, "after">;
  readonly #claims = new Set<DelayedClaim>();

  constructor(clock: Pick<Clock, "after">) {
    this.#clock = clock;
  }

  add(id: string, rooms: readonly Guess[], submit: () => void): void {
    if (!rooms.some(isRunning)) return submit();
    const claim = {
      id,
      rooms,
      submit: (): void => {
        cancelTimer();
        this.#claims.delete(claim);
        submit();
      },
    };
    const cancelTimer = this.#clock.after(DELAY_MS_MAX, claim.submit);
    this.#claims.add(claim);
  }

  /** Must be called before an `unclaim` is submitted. If that came first, the claim would last until it expires. */
  submitNow(id: string): void {
    for (const claim of this.#claims) if (claim.id === id) claim.submit();
  }

  /** Must be called when a task has ended, and its run records are submitted. */
  submitReady(): void {
    if (this.#claims.size === 0) return;
    for (const { rooms, submit } of this.#claims) if (!rooms.some(isRunning)) submit();
  }
}
