/**
 * Repeats a saved run of an application, and decides whether its result means anything.
 *
 * A failure counts even if the run is not the saved one. A pass counts only if this build has saved the run, the
 * clients have met all of its calls and faults, and it also passes with no call left out. Otherwise the replay may
 * simply have missed the bug.
 */
import { QuorateError } from "@quorate/base";
import { describeInexactReplay, describeOtherOrigin } from "../../search/origin.ts";
import type { Repro } from "../../search/repro.ts";
import type { AnyOptions, ApplicationRun } from "../options.ts";
import { printToStderr } from "../platform/real-process.ts";
import type { RunOutcome } from "../run/run.ts";
import { COUNTED_IF_USED } from "../story/story.ts";
import { runSaved } from "./run-saved.ts";
import { isCausedByLeftOutCall } from "./shrink.ts";

type SavedRun = ApplicationRun | (Repro & { readonly replay?: ApplicationRun });

interface Repeated {
  readonly run: ApplicationRun;
  readonly outcome: RunOutcome;
}

/** Returns null if the run has shown nothing, so that a search must take its place. */
export async function repeatSavedRun(options: AnyOptions, saved: SavedRun): Promise<Repeated | null> {
  const { print = printToStderr } = options;
  const run = findRun(saved);
  let outcome = await runSaved(options, run);
  if (outcome.violation !== null && "hash" in saved && saved.hash === outcome.hash) return { run, outcome };
  const reason = describeOtherOrigin(run) ?? describeMisfit(run, outcome);
  if (reason === null) {
    const { events, counts } = outcome.story;
    const hasLeftOut = events.some(({ kind }) => kind === "left-out") || counts.has(COUNTED_IF_USED.requestsLeftOut);
    if (outcome.violation !== null || !hasLeftOut) return { run, outcome };
    // A wrong fix may do its harm in a new call, which the saved run does not know.
    const whole = { ...run, calls: null, ...(run.requests && { requests: null }) };
    const ofWhole = await runSaved(options, whole);
    return ofWhole.isSkipped ? { run, outcome } : { run: whole, outcome: ofWhole };
  }
  // The run has left out the calls that it does not know, which can make correct code fail.
  const knowsNoCall = run.calls !== null && run.calls.length > 0 && outcome.story.sentCalls.length === 0;
  if (outcome.violation !== null && (knowsNoCall || isCausedByLeftOutCall(outcome)))
    outcome = await runSaved(options, { ...run, calls: null });
  print(`simulate: ${describeInexactReplay(reason, outcome.violation !== null)}`);
  return outcome.violation === null ? null : { run, outcome };
}

function findRun(saved: SavedRun): ApplicationRun {
  const run = "format" in saved ? saved.replay : saved;
  if (run === undefined) {
    const message =
      "simulate: this saved run cannot be replayed, because simulate({ machine }) of Quorate 0.8.0 or earlier, or " +
      "npm run sim, has found it. Leave out the option replay to search anew, or replay it with the program and release that saved it.";
    throw new QuorateError("BAD_OPTION", message, { outcome: "not-applied" });
  }
  // This serves old saved runs: those without `aimed` have other ids for their calls.
  return run.aimed === undefined ? { ...run, calls: null } : run;
}

/** Says how the user's code has departed from a saved run; null if it has not. */
function describeMisfit({ calls, faults, aimed }: ApplicationRun, outcome: RunOutcome): string | null {
  if (outcome.isSkipped) return "fc.pre skips it";
  const sent = new Set(outcome.story.sentCalls);
  const missing = calls?.find((id) => !sent.has(id));
  if (missing !== undefined) return `the clients have not made its call "${missing}"`;
  if (isCausedByLeftOutCall(outcome)) return "the clients depend on a call that it leaves out";
  const { faults: struck, aimed: struckAimed } = outcome.replay;
  const haveAllStruck = struck.length >= (faults?.length ?? 0) && struckAimed.length >= (aimed?.length ?? 0);
  return haveAllStruck ? null : "one of its faults has not struck";
}
