import { halts } from "./halts/scenario.ts";
import { losses } from "./losses/scenario.ts";
import { oldLogs } from "./old-logs/scenario.ts";
import { oneSite } from "./one-site/scenario.ts";
import { leaderless } from "./registers/scenario.ts";
import type { Scenario } from "./scenario.ts";
import { service } from "./service/scenario.ts";
import { sites } from "./sites/scenario.ts";
import { standby } from "./standby/scenario.ts";

/** Each scenario, and how many of twenty runs a campaign gives it. */
export const SCENARIOS: ReadonlyMap<Scenario, number> = new Map([
  [oneSite, 8],
  [standby, 5],
  [losses, 2],
  [sites, 1],
  [service, 1],
  [halts, 1],
  [leaderless, 1],
  [oldLogs, 1],
]);

export function findScenario(name: string): Scenario {
  const scenario = [...SCENARIOS.keys()].find((each) => each.name === name);
  if (scenario === undefined) throw new RangeError(`there is no scenario "${name}"`);
  return scenario;
}
