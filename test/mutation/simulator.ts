import { configOf, runOnce, scheduleOf } from "@quorate/sim";
import { caseOf, namedPlanOf } from "../../sim/src/scenarios/draw.ts";

/** Returns the violation of a run such as `default 7` or `standby 2`; null if it has none. */
export async function simulate(name: string): Promise<string | null> {
  const [kind, seed] = [name.split(" ")[0]!, Number(name.split(" ")[1])];
  const { config, schedule } = kind === "default" ? modelCaseOf(seed) : caseOf(seed, namedPlanOf(kind, seed));
  return (await runOnce(config, seed, schedule)).violation?.invariant ?? null;
}

function modelCaseOf(seed: number): ReturnType<typeof caseOf> {
  const config = configOf(seed, { seconds: 0, nodes: 0, without: [], plant: "none" });
  return { config, schedule: scheduleOf(seed, config.kinds, config.seconds, config.gapMs, config.faultsFromMs) };
}
