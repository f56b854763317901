import type { PendingRequest } from "./pending-requests.ts";

/** For a machine that has not been measured. */
const FIRST_MS = 2;
const MS_MIN = 0.001;
/** A pause of the process is not the machine's fault, so one measurement raises an estimate at most by this factor. */
const RISE_MAX = 8;
/** Clients choose the addresses. */
const MACHINES_MAX = 1_024;

/**
 * Estimates how long a command of each machine takes to apply. Latencies cannot tell the window that costly commands
 * will follow cheap ones, and a batch that blocks the event loop for seconds would cost the leadership.
 */
export class ApplyTimes {
  /** Whether batches were applied since the last `learn`. */
  hasApplied = false;
  /** Milliseconds for one command, by the address of its machine. */
  readonly #estimates = new Map<string, number>();
  #applied: (readonly PendingRequest[])[] = [];

  estimate(machine: string): number {
    return this.#estimates.get(machine) ?? FIRST_MS;
  }

  noteApplied(requests: readonly PendingRequest[]): void {
    this.#applied.push(requests);
    this.hasApplied = true;
  }

  /** Shares the time that the noted batches took among their machines, in proportion to the present estimates. */
  learn(tookMs: number): void {
    const estimates = new Map<string, number>();
    let expectedMs = 0;
    for (const requests of this.#applied) {
      for (const { machine, isUrgent } of requests) {
        if (isUrgent) continue;
        const estimateMs = this.#estimates.get(machine) ?? FIRST_MS;
        estimates.set(machine, estimateMs);
        expectedMs += estimateMs;
      }
    }
    this.#applied = [];
    this.hasApplied = false;
    if (this.#estimates.size >= MACHINES_MAX) this.#estimates.clear();
    const factor = Math.min(RISE_MAX, tookMs / expectedMs);
    for (const [machine, estimateMs] of estimates) this.#estimates.set(machine, Math.max(MS_MIN, factor * estimateMs));
  }
}
