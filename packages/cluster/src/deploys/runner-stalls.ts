/**
 * Replaces runners that stand still (deploy rule 20), as a process does that waits for swap or was stopped by a debugger.
 *
 * The runner's own watchdog judges long calls, and sends a pulse each second meanwhile. So a runner that has work and
 * sends nothing is stalled as a whole, and none of its calls is to blame.
 *
 * Time is counted in checks, so that a pause of the node or of the whole machine does not count.
 */
import type { Runner } from "@quorate/app";
import { backoffMs, type Clock } from "@quorate/base";

export const STALL_CHECK_MS = 1_000;
/** A process that starts has no watchdog yet, and on a busy machine its start takes seconds. */
const SILENT_CHECKS_MAX = { loaded: 5, loading: 15 };
/** Each stall in a row doubles the limit, so that a machine that is only very slow still makes progress. */
const DOUBLINGS_MAX = 3;
/** Stalls that are closer than this are in a row. */
const RECURRENCE_MS = 600_000;

interface Watched {
  readonly startedMs: number;
  signsOfLife: number;
  silentChecks: number;
}

export class RunnerStalls {
  readonly #clock: Clock;
  readonly #onRecurrence: () => void;
  readonly #watched = new Map<Runner, Watched>();
  #stallsInRow = 0;
  #lastStallMs = -Infinity;

  /** @param onRecurrence - called if the replacement of a stalled runner has stalled too. */
  constructor(clock: Clock, onRecurrence: () => void) {
    this.#clock = clock;
    this.#onRecurrence = onRecurrence;
  }

  get hasRunners(): boolean {
    return this.#watched.size > 0;
  }

  watch(runner: Runner): void {
    this.#watched.set(runner, { startedMs: this.#clock.nowMs(), signsOfLife: 0, silentChecks: 0 });
  }

  /** Must be called every `STALL_CHECK_MS` while it has runners. */
  check(): void {
    if (this.#clock.nowMs() - this.#lastStallMs > RECURRENCE_MS) this.#stallsInRow = 0;
    const doublings = Math.min(this.#stallsInRow, DOUBLINGS_MAX);
    for (const [runner, watched] of this.#watched) {
      if (runner.isEnded) {
        this.#watched.delete(runner);
        continue;
      }
      const isSilent = !runner.isIdle && runner.signsOfLife === watched.signsOfLife;
      watched.signsOfLife = runner.signsOfLife;
      watched.silentChecks = isSilent ? watched.silentChecks + 1 : 0;
      const firstLimitMs = SILENT_CHECKS_MAX[runner.isLoading ? "loading" : "loaded"] * STALL_CHECK_MS;
      const limitMs = backoffMs(firstLimitMs, doublings);
      if (watched.silentChecks * STALL_CHECK_MS > limitMs) this.#replace(runner, watched, limitMs);
    }
  }

  #replace(runner: Runner, { startedMs }: Watched, limitMs: number): void {
    this.#clock.reached?.("runner-stalled");
    runner.abandon(`its process stood still for ${limitMs / 1_000} s`);
    // One event may have stopped all runners of the node.
    if (this.#stallsInRow > 0 && startedMs < this.#lastStallMs) return;
    this.#lastStallMs = this.#clock.nowMs();
    this.#stallsInRow++;
    if (this.#stallsInRow > 1) this.#onRecurrence();
  }
}
