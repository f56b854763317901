import type { ConfigOptions, RunConfig } from "./facts/config.ts";
import { MOMENT_PREFIX } from "../world/facts/coverage.ts";
import { keyedBits, Purpose } from "../world/facts/keyed-random.ts";
import { aimOf, AIMS, MOMENTS, withAim } from "./faults/aims.ts";
import { configOf } from "./faults/swarm.ts";

/** A run is steered by those at least this far before it, so that parallel jobs seldom wait for each other. */
export const STEERING_LAG: number = 16;
/** One of this many short runs without an aim is steered. */
const STEERED_EVERY = 4;
/** A run picks among the targets this close to the lowest score, because it does not know what the last runs picked. */
const SCORE_MARGIN = 3;

/** How a run was set up. */
export interface Course {
  readonly config: RunConfig;
  /** The name, as in the coverage, of what the run was steered towards. */
  readonly target?: string;
}

export interface RunReport extends Course {
  /** The number of the run in its campaign, from 0. */
  readonly index: number;
  /** The names in its coverage with a count above 0. */
  readonly reached: readonly string[];
}

interface Target {
  /** Runs that have reached it count twice, runs that were steered towards it once. */
  score: number;
  /** Returns a configuration that is likely to reach it. */
  readonly configOf: (drawn: RunConfig) => RunConfig;
}

/**
 * Steers some runs of a campaign towards the moments and events that it has reached least, or never. A target with an
 * aim gets that aim. Any other one gets the configuration of the first short run that reached it, under a new seed. If
 * the target is a moment, faults strike right there.
 */
export class Steering {
  /** The other jobs of the campaign whose reports a steered run waits for, by the index of their share. */
  readonly #awaited: Set<number>;
  readonly #shareCount: number;
  readonly #onReport: (report: RunReport) => void;
  readonly #reports = new Map<number, RunReport>();
  readonly #targets = new Map<string, Target>();
  /** The first run that the scores do not include. */
  #nextIndex = 0;
  #wake: () => void = () => undefined;

  /** @param onReport - must pass the report to `receive` of the other jobs. */
  constructor(share = { index: 0, shareCount: 1 }, onReport: (report: RunReport) => void = () => undefined) {
    this.#shareCount = share.shareCount;
    this.#awaited = new Set(Array.from({ length: share.shareCount }, (_, index) => index));
    this.#awaited.delete(share.index);
    this.#onReport = onReport;
    for (const aim of Object.keys(AIMS)) {
      const name = aim in MOMENTS ? MOMENT_PREFIX + aim : aim;
      this.#targets.set(name, { score: 0, configOf: (drawn) => withAim(drawn, aim) });
    }
  }

  async courseOf(index: number, seed: number, options: ConfigOptions): Promise<Course> {
    const config = configOf(seed, options);
    const isFree = options.aim === undefined && options.nodes === 0 && options.without.length === 0;
    const isPicked = index >= STEERING_LAG && keyedBits(seed, Purpose.swarm, 98) % STEERED_EVERY === 0;
    await this.#scoreUpTo(index - STEERING_LAG, isFree && isPicked);
    if (!isFree || !isPicked || !isShort(config) || aimOf(seed) !== undefined) return { config };
    const lowest = Math.min(...[...this.#targets.values()].map(({ score }) => score));
    const rarest = [...this.#targets].filter(([, { score }]) => score <= lowest + SCORE_MARGIN);
    const [name, target] = rarest[keyedBits(seed, Purpose.swarm, 99) % rarest.length]!;
    return { config: target.configOf(config), target: name };
  }

  /** Must be called after each run of this job. */
  report(index: number, course: Course, coverage: Readonly<Record<string, number>>): void {
    const report = { ...course, index, reached: Object.keys(coverage).filter((name) => coverage[name]! > 0) };
    this.receive(report);
    this.#onReport(report);
  }

  receive(report: RunReport): void {
    this.#reports.set(report.index, report);
    this.#wake();
  }

  /** Must be called when another job has sent its last report. */
  shareEnded(index: number): void {
    this.#awaited.delete(index);
    this.#wake();
  }

  /** Scores the runs in their order. Stops at one that another job has not reported yet, unless `waits` is set. */
  async #scoreUpTo(lastIndex: number, waits: boolean): Promise<void> {
    while (this.#nextIndex <= lastIndex) {
      const report = this.#reports.get(this.#nextIndex);
      if (report === undefined && this.#awaited.has(this.#nextIndex % this.#shareCount)) {
        if (!waits) return;
        await new Promise<void>((resolve) => (this.#wake = resolve));
        continue;
      }
      if (report !== undefined) this.#score(report);
      this.#reports.delete(this.#nextIndex++);
    }
  }

  #score({ config, target, reached }: RunReport): void {
    if (config.plan !== undefined) return;
    if (target !== undefined) this.#targets.get(target)!.score += 1;
    for (const name of reached) {
      if (!this.#targets.has(name) && isShort(config))
        this.#targets.set(name, { score: 0, configOf: () => struckAt(config, name) });
      const known = this.#targets.get(name);
      if (known !== undefined) known.score += 2;
    }
  }
}

/** Only the shortest runs have low limits, and none does under `--plain`. */
function isShort({ lowLimits }: RunConfig): boolean {
  return lowLimits !== undefined;
}

function struckAt(config: RunConfig, name: string): RunConfig {
  if (!name.startsWith(MOMENT_PREFIX)) return config;
  const kinds = [...new Set([...config.kinds, "at-moment"] as const)];
  return { ...config, kinds, moment: name.slice(MOMENT_PREFIX.length) };
}
