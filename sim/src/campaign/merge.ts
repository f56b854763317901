import type { CampaignResult } from "./campaign.ts";
import { findMissed, type JudgedOptions } from "./work.ts";

/**
 * Merges the results of several shares of one campaign, which ran at the same time with different
 * seeds.
 */
export function mergeResults(results: readonly CampaignResult[], options: JudgedOptions): CampaignResult {
  const sum = (value: (part: CampaignResult) => number): number =>
    results.reduce((total, part) => total + value(part), 0);
  const sumByName = (field: "coverage" | "cpuSeconds"): Readonly<Record<string, number>> => {
    const names = results.flatMap((part) => Object.keys(part[field]));
    return Object.fromEntries(names.map((name) => [name, sum((part) => part[field][name] ?? 0)]));
  };
  const coverage = sumByName("coverage");
  const simulatedSeconds = Math.round(sum((part) => part.simulatedSeconds) * 1000) / 1000;
  const runs = sum((part) => part.runs);
  return {
    runs,
    simulatedSeconds,
    wallSeconds: Math.max(...results.map(({ wallSeconds }) => wallSeconds)),
    cpuSeconds: sumByName("cpuSeconds"),
    events: sum(({ events }) => events),
    operations: sum(({ operations }) => operations),
    violations: sum(({ violations }) => violations),
    repeatedRuns: sum(({ repeatedRuns }) => repeatedRuns),
    divergedRuns: sum(({ divergedRuns }) => divergedRuns),
    searched: {
      linearizable: sum(({ searched }) => searched.linearizable),
      "not-linearizable": sum(({ searched }) => searched["not-linearizable"]),
      unknown: sum(({ searched }) => searched.unknown),
    },
    coverage,
    missed: findMissed(coverage, { runs, simulatedSeconds }, options),
  };
}
