import { configOf, runOnce, scheduleOf } from "@quorate/sim";
import { SCENARIOS } from "../../sim/src/scenarios/index.ts";
import { runScenario } from "../../sim/src/scenarios/scenario.ts";

/** Returns the violation of a run such as `default 7` or `ranges 2`; null if it has none. */
export async function simulate(name: string): Promise<string | null> {
  const [kind, seed] = [name.split(" ")[0], Number(name.split(" ")[1])];
  const scenario = SCENARIOS.find((each) => each.name === kind);
  const config = configOf(seed, { seconds: 0, nodes: 0, without: [], plant: "none" });
  const { violation } = await (scenario === undefined
    ? runOnce(config, seed, scheduleOf(seed, config.kinds, config.seconds, config.gapMs, config.faultsFromMs))
    : runScenario(scenario, seed));
  return violation?.invariant ?? null;
}
