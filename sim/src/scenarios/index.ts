import { INVARIANTS } from "../facts/catalogue.ts";
import { actors } from "./actors/scenario.ts";
import { counters } from "./counters/scenario.ts";
import { effects } from "./effects/scenario.ts";
import { halts } from "./halts/scenario.ts";
import { losses } from "./losses/scenario.ts";
import { oldLogs } from "./old-logs/scenario.ts";
import { ranges } from "./ranges/scenario.ts";
import { leaderless } from "./registers/scenario.ts";
import type { Scenario } from "./scenario.ts";
import { service } from "./service/scenario.ts";
import { sites } from "./sites/scenario.ts";
import { standby } from "./standby/scenario.ts";

export const SCENARIOS: readonly Scenario[] = [
  counters,
  leaderless,
  actors,
  sites,
  standby,
  ranges,
  losses,
  effects,
  service,
  halts,
  oldLogs,
];

/** Returns the sentence of an invariant of the default run, or of a scenario. */
export function sentenceOf(invariant: string, scenario?: string): string | undefined {
  const own = SCENARIOS.find(({ name }) => name === scenario)?.invariants ?? {};
  return own[invariant] ?? (INVARIANTS as Readonly<Record<string, string>>)[invariant];
}
