import type { ConfigOptions } from "../facts/config.ts";

/** The duration of a run and the size of its cluster. A run picks one value from each list. */
export interface Scale {
  readonly seconds: readonly number[];
  readonly calmSeconds: readonly number[];
  /** Limit on the mean time between two faults, so that a short run has enough of them. */
  readonly gapMsMax: number;
  /**
   * Whether the faults wait until the cluster has had time to form. Otherwise they can keep it from
   * forming for all of a short run.
   */
  readonly formsFirst: readonly boolean[];
  readonly nodes: readonly number[];
  readonly spares: readonly number[];
  readonly groups: readonly number[];
  /** Most turns of a short run are those of idle ticks, so it has fewer of them than production. */
  readonly ticksPerTimeout?: number;
  /** Whether runs may have low limits and an aim. Both would slow down a long run, or disturb its calm phase. */
  readonly seeksRareCases?: boolean;
}

const SMALL: Scale = {
  seconds: [2, 2, 3],
  calmSeconds: [0],
  gapMsMax: 300,
  formsFirst: [true, true, true, true, false],
  nodes: [1, 3, 3, 3, 3, 3, 3, 3, 4, 5],
  spares: [0, 0, 0, 1],
  groups: [1, 1, 1, 1, 1, 1, 2, 3],
  ticksPerTimeout: 9,
  seeksRareCases: true,
};

const MEDIUM: Scale = {
  seconds: [6, 8],
  calmSeconds: [0, 4],
  gapMsMax: 1000,
  formsFirst: [true, false],
  nodes: [3, 3, 4, 5, 5],
  spares: [0, 1, 2, 2],
  groups: [1, 2, 3, 3],
  ticksPerTimeout: 9,
};

const LARGE: Scale = {
  seconds: [30],
  calmSeconds: [20],
  gapMsMax: Infinity,
  formsFirst: [false],
  nodes: [1, 3, 3, 3, 3, 4, 5, 5, 5, 7],
  spares: [0, 1, 2, 2, 3],
  groups: [1, 2, 3, 3],
};

/** A large run costs as much as twenty small ones, and a medium one as much as four. */
const LARGE_EVERY = 128;
export const MEDIUM_EVERY: number = 16;

/**
 * Returns the scale of a run. Most bugs show within seconds on three nodes, so most runs are small.
 * If the options set the duration, clusters of all sizes occur.
 */
export function scaleOf(seed: number, { seconds }: Pick<ConfigOptions, "seconds">): Scale {
  if (seconds > 0) return { ...LARGE, seconds: [seconds], calmSeconds: [0] };
  if (seed % LARGE_EVERY === 0) return LARGE;
  return seed % MEDIUM_EVERY === 0 ? MEDIUM : SMALL;
}
