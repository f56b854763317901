import type { ConfigOptions } from "../facts/config.ts";
import { uncoveredEvents } from "../facts/coverage.ts";
import { eventsOf } from "../scenarios/draw.ts";
import { SCENARIOS } from "../scenarios/index.ts";
import { WORKLOADS } from "../scenarios/workloads/index.ts";
import { findUnmetFamilies } from "./meetings.ts";

/** Marks the number of runs of each scenario among the counts of a campaign. */
export const RUNS_PREFIX = "runs of ";
/** A campaign of everything with this many runs must reach every event, and let each step meet each family of faults. */
const LONG_CAMPAIGN_RUNS = 2000;

/** Returns what a campaign of its length should have reached, but did not. */
export function findMissed(
  coverage: Readonly<Record<string, number>>,
  { runs, simulatedSeconds }: { readonly runs: number; readonly simulatedSeconds: number },
  options: ConfigOptions,
): readonly string[] {
  const counts = new Map(Object.entries(coverage));
  const scenarios = [...SCENARIOS.keys()].filter(({ name }) => counts.has(RUNS_PREFIX + name));
  if (scenarios.length === 0) return uncoveredEvents(counts, simulatedSeconds, options);
  if (scenarios.length < SCENARIOS.size || runs < LONG_CAMPAIGN_RUNS) return [];
  const events = new Set(
    scenarios.flatMap(({ name }) => eventsOf({ scenario: name, workloads: Object.keys(WORKLOADS) })),
  );
  return [
    ...uncoveredEvents(counts, Infinity, options),
    ...[...events].filter((event) => !counts.has(event)),
    ...findUnmetFamilies(coverage),
  ];
}
