import type { AnyOptions, ApplicationRun } from "../options.ts";
import { runApplication, type RunExtras, type RunOutcome } from "../run/run.ts";

/** Simulates a run that may have a substitute. Its replay keeps the seed with which the user's own options fail. */
export async function runSaved(options: AnyOptions, run: ApplicationRun, extras?: RunExtras): Promise<RunOutcome> {
  if (run.substitute === undefined) return runApplication(options, run, extras);
  const { seed, faults } = run.substitute;
  const outcome = await runApplication({ ...options, faults }, { ...run, seed }, extras);
  return { ...outcome, replay: { ...outcome.replay, seed: run.seed } };
}
