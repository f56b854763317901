import { embedded } from "./embedded/scenario.ts";
import { halts } from "./halts/scenario.ts";
import { links } from "./links/scenario.ts";
import { health } from "./health/scenario.ts";
import { losses } from "./losses/scenario.ts";
import { oldLogs } from "./old-logs/scenario.ts";
import { oneSite } from "./one-site/scenario.ts";
import { overload } from "./overload/scenario.ts";
import { leaderless } from "./registers/scenario.ts";
import type { Scenario } from "./scenario.ts";
import { service } from "./service/scenario.ts";
import { sites } from "./sites/scenario.ts";
import { standby } from "./standby/scenario.ts";
import { stops } from "./stops/scenario.ts";

export const SCENARIOS: readonly Scenario[] = [
  oneSite,
  standby,
  losses,
  sites,
  service,
  halts,
  leaderless,
  oldLogs,
  health,
  overload,
  links,
  embedded,
  stops,
];

export function findScenario(name: string): Scenario {
  const scenario = SCENARIOS.find((each) => each.name === name);
  if (scenario === undefined) throw new RangeError(`there is no scenario "${name}"`);
  return scenario;
}
