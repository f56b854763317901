import type { StepResult } from "./server-run.ts";
import type { Step, System } from "./systems.ts";

/** On two cores, V8 needs about 40 s to compile the code of three nodes, a runner and a client. */
export const WARM_UP_SECONDS = 50;
const CALLERS = [16, 64, 256, 1_024];
const STEP_SECONDS = 3;

/** The search for the best rate warms up, and then tries each number of callers. */
export function planSearch({ callersMax = Infinity, warmUpSeconds = WARM_UP_SECONDS }: System): Step[] {
  const tried = CALLERS.filter((callers) => callers <= callersMax);
  return [
    { callers: tried[1]!, seconds: warmUpSeconds },
    ...tried.map((callers) => ({ callers, seconds: STEP_SECONDS })),
  ];
}

export function findBest(resultsOfSearch: readonly StepResult[]): StepResult {
  return resultsOfSearch.slice(1).sort((one, other) => other.opsPerSecond - one.opsPerSecond)[0]!;
}
