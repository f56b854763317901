import { SESSION_MACHINE } from "@quorate/machine";
import type { Pending } from "./pending-run.ts";

/** For a machine that has not been measured. */
const FIRST_MS = 2;
const MS_MIN = 0.001;
/** A pause of the process is not the machine's fault, so one measurement raises an estimate above `FIRST_MS` at most by this factor. */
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
  #applied: (readonly Pending[])[] = [];

  estimate(machine: string): number {
    return this.#estimates.get(machine) ?? (machine === SESSION_MACHINE ? MS_MIN : FIRST_MS);
  }

  noteApplied(requests: readonly Pending[]): void {
    this.#applied.push(requests);
    this.hasApplied = true;
  }

  /** Corrects the estimates by the time that the noted batches took, with normalized least mean squares. */
  learn(tookMs: number): void {
    const counts = new Map<string, number>();
    for (const requests of this.#applied)
      for (const { machine, count, isUrgent } of requests)
        if (!isUrgent) counts.set(machine, (counts.get(machine) ?? 0) + count);
    this.#applied = [];
    this.hasApplied = false;
    if (this.#estimates.size >= MACHINES_MAX) this.#estimates.clear();
    let errorMs = tookMs;
    let norm = 0;
    for (const [machine, count] of counts) {
      errorMs -= count * this.estimate(machine);
      norm += count * count;
    }
    for (const [machine, count] of counts) {
      const earlierMs = this.estimate(machine);
      const correctedMs = Math.min(earlierMs + (errorMs * count) / norm, Math.max(FIRST_MS, RISE_MAX * earlierMs));
      this.#estimates.set(machine, Math.max(MS_MIN, correctedMs));
    }
  }
}
