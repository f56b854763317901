/** Tells failures apart, and lets a run go on after one, so that a frequent failure does not hide the others. */
import type { AnyOptions, ApplicationRun, CompiledProcess, LoadTools } from "../options.ts";
import { withoutOwnFrames } from "../platform/call-site.ts";
import type { RunOutcome } from "../run/run.ts";

/** Names the check that a run has failed. All calls of `violated` during the load are one check. */
export function checkOf({ violation, lastInvariant }: RunOutcome): string {
  return `${violation!.invariant} ${lastInvariant}`;
}

/** The same for runs that fail one check in the same words. Errors also need the same place, because all assertions sound alike. */
export function kindOf(outcome: RunOutcome, options: AnyOptions): string {
  const { witness } = outcome.violation!;
  const [place = ""] = /(?<=^\s+at .*)[^\\/\s(]+:\d+(?=:\d+\)?$)/mu.exec(withoutOwnFrames(witness)) ?? [];
  return `${checkOf(outcome)} ${wordsOf(witness, options)} ${place}`;
}

/** Returns the first line of a violation without its values. */
export function wordsOf(witness: string, { processes = {} }: AnyOptions): string {
  const [firstLine] = witness.split("\n");
  const words = firstLine!.replaceAll(/"[^"]*"|\B'[^']*'|\[.*\]|\{.*\}/gu, " ").match(/[\p{L}\p{N}_-]+/gu) ?? [];
  return words.filter((word) => !/\d/u.test(word) && !Object.hasOwn(processes, word)).join(" ");
}

/**
 * Returns a run like `run`, which goes on after the failure that `run` has ended with. Returns null if no check follows that
 * failure, or if the run cannot go on, as after an uncaught error of a client.
 */
export function passOver(run: ApplicationRun, failed: RunOutcome, options: AnyOptions): ApplicationRun | null {
  const { invariant, witness } = failed.violation!;
  const { invariants = [], violations = [] } = run.passesOver ?? {};
  const { lastInvariant } = failed;
  if (lastInvariant < 0) {
    if (invariant !== "U1") return null;
    return { ...run, passesOver: { invariants, violations: [...violations, wordsOf(witness, options)] } };
  }
  const isLast = lastInvariant === options.invariants!.length - 1;
  if (isLast || (invariant !== "U1" && invariant !== "X1")) return null;
  return { ...run, passesOver: { invariants: [...invariants, lastInvariant], violations } };
}

/** Returns the options without the checks that a run passes over. */
export function withoutChecks(options: AnyOptions, { passesOver }: ApplicationRun): AnyOptions {
  if (passesOver === undefined) return options;
  const { clients, processes, invariants = [] } = options;
  const mute = <Tools extends LoadTools>(tools: Tools): Tools => ({
    ...tools,
    violated(witness: string): void {
      if (!passesOver.violations.includes(wordsOf(String(witness), options))) tools.violated(witness);
    },
  });
  const muteProcess = (main: CompiledProcess): CompiledProcess =>
    Object.assign(((tools) => main(mute(tools))) satisfies CompiledProcess, main);
  return {
    ...options,
    ...(clients && { clients: clients.map((client) => (quorate, tools) => client(quorate, mute(tools))) }),
    ...(processes && {
      processes: Object.fromEntries(Object.entries(processes).map(([name, main]) => [name, muteProcess(main)])),
    }),
    invariants: invariants.map((check, index) => (passesOver.invariants.includes(index) ? async () => null : check)),
  };
}
