import type { CampaignResult } from "./campaign.ts";
import { findMissed, type JudgedOptions } from "./work.ts";

/**
 * Merges the results of several shares of one campaign, which ran at the same time with different
 * seeds.
 */
export function mergeResults(results: readonly CampaignResult[], options: JudgedOptions): CampaignResult {
  const sum = (value: (part: CampaignResult) => number): number =>
    results.reduce((total, part) => total + value(part), 0);
  const coverage = new Map(
    results
      .flatMap((part) => Object.keys(part.coverage))
      .map((name) => [name, sum((part) => part.coverage[name] ?? 0)]),
  );
  const simulatedSeconds = Math.round(sum((part) => part.simulatedSeconds) * 1000) / 1000;
  const runs = sum((part) => part.runs);
  return {
    runs,
    simulatedSeconds,
    wallSeconds: Math.max(...results.map(({ wallSeconds }) => wallSeconds)),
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
    coverage: Object.fromEntries(coverage),
    missed: findMissed(Object.fromEntries(coverage), { runs, simulatedSeconds }, options),
  };
}
