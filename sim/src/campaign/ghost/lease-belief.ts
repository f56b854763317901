import type { Lease } from "@quorate/lock";
import { DRIFT_DEFAULT } from "@quorate/machine";

type TrueTime = { readonly trueMs: number };

/**
 * Until when anybody may rely on one lease, in true time. A lease outlives its process, so the belief does not end
 * when a client dies or is suspended.
 */
export class LeaseBelief {
  readonly id: string;
  readonly names: readonly string[];
  readonly token: number;
  /** Its holder never learns of a revocation. */
  readonly revoked: boolean = false;
  /** The end of the longest promise so far, even if the lease has been released. */
  untilMs = 0;
  /** Must be set before anybody sends a release with its id, or its caller a withdrawal. */
  isReleased = false;
  readonly #time: TrueTime;

  constructor({ id, names, token }: Lease, time: TrueTime) {
    this.id = id;
    this.names = names;
    this.token = token;
    this.#time = time;
  }

  /**
   * Adds what a call has just returned. Its caller may count by the slowest clock that the bound on drift allows.
   *
   * @param calledMs - the true time at which the call began.
   */
  add(lease: Lease, calledMs: number): this {
    const slowestRate = 1 - DRIFT_DEFAULT;
    const remainingMs = lease.remainingMs();
    if (remainingMs > 0) this.untilMs = Math.max(this.untilMs, this.#time.trueMs + remainingMs / slowestRate);
    this.untilMs = Math.max(this.untilMs, calledMs + lease.validMs / slowestRate);
    return this;
  }

  remainingMs(): number {
    return this.isReleased ? 0 : Math.max(0, this.untilMs - this.#time.trueMs);
  }
}
