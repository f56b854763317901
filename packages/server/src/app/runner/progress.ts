import type { RunnerLimits } from "@quorate/app";

/** The cells that a runner shares with its watchdog. `turn` is odd while code of the application runs. */
export const CELLS = { turn: 0, task: 1, step: 2, alarm: 3, nap: 4 } as const;

export interface WatchdogData {
  readonly limits: RunnerLimits;
  readonly cells: Int32Array;
}
