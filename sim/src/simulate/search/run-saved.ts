import { drawMix, narrowMix } from "../faults/mix.ts";
import { type AnyOptions, APPLICATION_FAULTS, type ApplicationRun } from "../options.ts";
import { runApplication, type RunExtras, type RunOutcome } from "../run/run.ts";
import { withoutChecks } from "./failure-kinds.ts";

/** Simulates a run that may have a substitute. Its replay keeps the seed with which the user's own options fail. */
export async function runSaved(given: AnyOptions, run: ApplicationRun, extras?: RunExtras): Promise<RunOutcome> {
  const options = withoutChecks(given, run);
  if (run.substitute === undefined) return runApplication(options, run, extras);
  const { seed, faults, keepsRates = false } = run.substitute;
  const kept = keepsRates ? { mix: narrowMix(drawMix(run.seed, options.faults ?? APPLICATION_FAULTS), faults) } : {};
  const outcome = await runApplication({ ...options, faults }, { ...run, seed }, { ...extras, ...kept });
  return { ...outcome, replay: { ...outcome.replay, seed: run.seed } };
}
