import type { AnyOptions, ApplicationRun } from "./options.ts";
import { runApplication, type RunOutcome } from "./run.ts";

const RUNS_MAX = 200;

export interface FailedRun {
  readonly replay: ApplicationRun;
  readonly outcome: RunOutcome;
}

/** Leaves out ever smaller groups of faults and of calls, as long as the same check fails. */
export async function shrinkApplication(options: AnyOptions, failed: FailedRun): Promise<FailedRun> {
  let best = failed;
  let runs = 0;
  const adopt = async (replay: ApplicationRun): Promise<boolean> => {
    runs += 1;
    const outcome = await runApplication(options, replay);
    const isSame =
      outcome.violation?.invariant === failed.outcome.violation!.invariant &&
      outcome.lastInvariant === failed.outcome.lastInvariant;
    if (isSame) best = { replay, outcome };
    return isSame;
  };
  const reduce = async (part: "faults" | "calls", list: () => readonly (number | string)[]): Promise<boolean> => {
    const before = best;
    for (let size = list().length; size > 0; size = size === 1 ? 0 : Math.ceil(Math.min(size, list().length) / 2)) {
      // From the end, because later calls depend on earlier ones.
      for (let end = list().length; end > 0 && runs < RUNS_MAX; end = Math.min(end - size, list().length))
        await adopt({ ...best.replay, [part]: list().filter((_, index) => index < end - size || index >= end) });
    }
    return best !== before;
  };
  const reduceFaults = (): Promise<boolean> => reduce("faults", () => best.outcome.faults.map(({ number }) => number));
  await reduceFaults();
  // With fewer calls, fewer faults may do, and the other way round.
  do await reduce("calls", () => best.outcome.calls.map(({ id }) => id));
  while (await reduceFaults());
  return best;
}
