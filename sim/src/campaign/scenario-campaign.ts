import { LONG_CAMPAIGN_SECONDS } from "../facts/coverage.ts";
import { runScenario, type Scenario, type ScenarioViolation } from "../scenarios/scenario.ts";
import { type ScenarioFailure, shrinkScenario } from "../scenarios/shrink.ts";
import { budgetOf, type CampaignResult, type DefaultCampaignOptions, runSeeds } from "./campaign.ts";

export interface ScenarioCampaignOptions extends Omit<DefaultCampaignOptions, "failed" | "violationFound"> {
  /** The numbers of the faults that may strike. By default, all may. */
  readonly onlyFaults?: readonly number[] | undefined;
  readonly violationFound?: (violation: ScenarioViolation, runs: number) => void;
  readonly failed: (failure: ScenarioFailure) => void;
}

/** Does for a scenario what `runCampaign` does for the default run. */
export async function runScenarioCampaign(
  scenario: Scenario,
  options: ScenarioCampaignOptions,
): Promise<CampaignResult> {
  const result = await runSeeds(
    options,
    async (seed) => ({
      ...(await runScenario(scenario, seed, options.onlyFaults)),
      operations: 0,
      searchVerdict: null,
    }),
    async (seed, failed) => {
      options.violationFound?.(failed.violation!, seed - options.seed);
      options.failed(await shrinkScenario(scenario, seed, failed, budgetOf(options.shrink)));
    },
  );
  return { ...result, missed: missedByScenario(result) };
}

export function missedByScenario({ coverage, simulatedSeconds }: CampaignResult): readonly string[] {
  return simulatedSeconds < LONG_CAMPAIGN_SECONDS ? [] : Object.keys(coverage).filter((name) => coverage[name] === 0);
}
