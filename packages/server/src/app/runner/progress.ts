import type { RunnerLimits } from "@quorate/app";

/** The cells that a runner shares with its watchdog. `turn` is odd while code of the application runs. */
export const CELLS = { turn: 0, task: 1, step: 2, inTimer: 3, alarm: 4, nap: 5 } as const;

export interface WatchdogData {
  readonly limits: RunnerLimits;
  readonly cells: Int32Array;
}
