import type { AvailabilityMeter } from "../../packages/cli/src/tools/bench/availability.ts";
import { pause } from "../../packages/cli/src/tools/bench/load.ts";
import { median } from "../median.ts";
import { type Fault, FAULTS, targetsOf } from "./faults.ts";
import { LocalSites, type LocalSitesOptions } from "./local-sites.ts";

/** Options of {@link measurePauses}. */
export interface PauseOptions {
  readonly folder: string;
  readonly groups: number;
  readonly rttMs: number;
  /** How often each fault is injected. */
  readonly rounds: number;
  /** The names of the layouts and faults to run; all if it names none of a kind. */
  readonly only: readonly string[];
}

const LAYOUTS: Readonly<Record<string, Omit<LocalSitesOptions, "folder" | "groups">>> = {
  "one-site": { sites: "east=3" },
  "three-sites": { sites: "east,west,north" },
  standby: { sites: "east=3,west=3", standby: "west", mode: "availability", arbiter: true },
};

const INTERVAL_MS = 25;
/** Calls are up again once so many in a row were: those of a second. */
const UP_CALLS = 1_000 / INTERVAL_MS;
/** If calls are still down after this time, the layout does not survive the fault. */
const SURVIVED_MS_MAX = 25_000;

interface FaultResult {
  readonly layout: string;
  readonly fault: string;
  readonly rounds: number;
  /** The rounds in which the pause lasted as long as the fault. */
  readonly notSurvived: number;
  /** Of the slowest call in each of the other rounds. */
  readonly medianMs?: number;
  readonly longestMs?: number;
}

/** Measures how long each fault pauses the calls in each layout. The layouts run at the same time, because they mostly wait. */
export async function measurePauses(options: PauseOptions): Promise<object> {
  const chosen = <T>(all: readonly T[], nameOf: (each: T) => string): readonly T[] => {
    const named = all.filter((each) => options.only.includes(nameOf(each)));
    return named.length > 0 ? named : all;
  };
  const layouts = chosen(Object.keys(LAYOUTS), (name) => name);
  const faults = chosen(FAULTS, ({ name }) => name);
  const unknown = options.only.find((name) => !layouts.includes(name) && faults.every((fault) => fault.name !== name));
  if (unknown !== undefined) throw new Error(`there is no layout or fault "${unknown}"`);
  const results = await Promise.all(layouts.map((layout) => measureLayout(layout, faults, options)));
  return {
    rttMs: options.rttMs,
    // Each group gets one call in this time, so its pause may be that much longer than its slowest call.
    resolutionMs: INTERVAL_MS * (options.groups + 1),
    pauses: results.flat(),
  };
}

async function measureLayout(layout: string, faults: readonly Fault[], options: PauseOptions): Promise<FaultResult[]> {
  const { folder, groups, rttMs, rounds } = options;
  await using cluster = await LocalSites.start({ folder, groups, rtt: rttMs, ...LAYOUTS[layout]! });
  const results: FaultResult[] = [];
  for (const fault of faults) {
    const targets = targetsOf(cluster, fault.per);
    const measured: Round[] = [];
    // A target whose fault is not survived would give the same result in each round.
    const fatal = new Map<string, Round>();
    for (let round = 0; targets.length > 0 && round < rounds; round++) {
      const target = targets[round % targets.length]!;
      const result = fatal.get(target) ?? (await measureRound(cluster, fault, target));
      if (!result.isSurvived) fatal.set(target, result);
      measured.push(result);
    }
    if (measured.length === 0) continue;
    const survivedMs = measured.filter(({ isSurvived }) => isSurvived).map(({ slowestMs }) => slowestMs);
    results.push({
      layout,
      fault: fault.name,
      rounds,
      notSurvived: rounds - survivedMs.length,
      ...(survivedMs.length === 0 ? {} : { medianMs: median(survivedMs), longestMs: Math.max(...survivedMs) }),
    });
  }
  return results;
}

interface Round {
  readonly isSurvived: boolean;
  readonly slowestMs: number;
}

/** The end of a fault may cause an outage, too. */
async function measureRound(cluster: LocalSites, fault: Fault, target: string): Promise<Round> {
  await cluster.untilWhole();
  const meter = cluster.startMeter(INTERVAL_MS);
  const end = await fault.begin(cluster, target);
  const isSurvived = await untilUp(meter);
  await end();
  await cluster.failBack();
  await cluster.untilWhole();
  await untilUp(meter);
  const { slowestMs } = await meter.stop();
  return { isSurvived, slowestMs };
}

/** Returns whether calls that are sent from now on are soon up. */
async function untilUp(meter: AvailabilityMeter): Promise<boolean> {
  meter.upInRow = 0;
  for (const endMs = performance.now() + SURVIVED_MS_MAX; performance.now() < endMs; await pause(INTERVAL_MS))
    if (meter.upInRow >= UP_CALLS) return true;
  return false;
}
