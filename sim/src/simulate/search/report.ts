/** The failure and the summary that a simulation returns. */
import { INVARIANTS } from "../../world/facts/catalogue.ts";
import { ORIGIN } from "../../search/origin.ts";
import type { Failure } from "../../search/write-failure.ts";
import type { CallTally } from "../story/call-tally.ts";
import type { AnyOptions, ApplicationFailure } from "../options.ts";
import { withoutOwnFrames } from "../platform/call-site.ts";
import type { RunOutcome } from "../run/run.ts";
import { runSaved } from "./run-saved.ts";
import { StoryRecorder } from "../run/story-recorder.ts";
import { COUNTED, COUNTED_IF_USED, COUNTED_OF_HOSTS, showEvent, type StoryEvent } from "../story/story.ts";
import { findClues } from "../story/clues.ts";
import { describeOtherReply } from "../story/statements/exchange.ts";
import { tellBriefly } from "../story/tell-briefly.ts";
import { tellOutput } from "../story/tell-output.ts";
import { UNKNOWN_LINE } from "../platform/context.ts";

/** `writeFailure` takes it. */
export type WholeFailure = Failure & ApplicationFailure;

/** Repeats a failed run for its trace. */
export async function describeFailure(
  options: AnyOptions,
  outcome: RunOutcome,
  shrinkLog: readonly string[],
): Promise<WholeFailure> {
  const { hash, config, schedule } = outcome;
  // A replay fits only if the clients make all of its calls, and shrinking may have kept some that they no longer reach.
  const calls = outcome.replay.calls?.filter((id) => outcome.story.sentCalls.includes(id)) ?? null;
  const replay = { ...outcome.replay, calls, ...ORIGIN };
  const { invariant, atMs } = outcome.violation!;
  const found = withoutOwnFrames(outcome.violation!.witness);
  const clues = findClues(found, Object.keys(options.processes ?? {}));
  const recorder = new StoryRecorder(clues);
  const repeated = await runSaved(options, replay, { recorder });
  // Only a recorded run knows the line that has started a tick.
  const witness = found.includes(UNKNOWN_LINE) ? withoutOwnFrames(repeated.violation?.witness ?? found) : found;
  // Only a recorded run tells of messages, disks and draws.
  const { story } = repeated.hash === hash && invariant !== "L1" && invariant !== "U13" ? repeated : outcome;
  const linesOf = (wanted: StoryEvent["kind"]): string[] =>
    story.events.filter(({ kind }) => kind === wanted).map(showEvent);
  const lines = [
    `${invariant} in seed ${replay.seed}: ${witness}`,
    ...tellBriefly(story.events, clues.ids).map((line) => `  ${line}`),
    ...tellOutput(story.output, story.events, clues.ids),
  ];
  if (outcome.story.counts.has(COUNTED_IF_USED.requestsLeftOut))
    lines.push("Shrinking has left out the other requests of the clients, which have failed with ECONNRESET.");
  if (replay.substitute !== undefined)
    lines.push("Shrinking has found this simpler run in another seed. failure.replay repeats it.");
  if (replay.passesOver !== undefined)
    lines.push("This run passes over another failure that comes earlier in it, and that may be the cause of this one.");
  if (outcome.skippedTtls.length > 0)
    lines.push(
      `A skip of time has ended the TTL of ${outcome.skippedTtls.join(", and of ")}.`,
      'If your check relies on such a key, allow for its expiry, or leave "time-jump" out of the option faults.',
    );
  if (repeated.violation === null && invariant !== "L1" && invariant !== "U13")
    lines.push(explainFlaky(outcome, repeated));
  const faults = linesOf("fault");
  const saved: Omit<Failure, "invariant" | "witness"> = {
    format: 2,
    ...ORIGIN,
    machines: (options.machines ?? []).map(({ name }) => name),
    sentence: INVARIANTS[invariant],
    seed: replay.seed,
    faultList: faults,
    whyNecessary: [],
    trace: recorder.traceOf({ ...repeated, violation: { invariant, witness, atMs } }),
    atMs,
    hash,
    shrinkLog,
    config,
    schedule,
  };
  return { invariant, witness, calls: linesOf("call"), faults, text: lines.join("\n"), replay, ...saved };
}

function explainFlaky(failed: RunOutcome, passed: RunOutcome): string {
  const reply = describeOtherReply(failed.story.exchanges, passed.story.exchanges);
  const why = reply === null ? "Reset all variables in begin." : `The database gave another reply to ${reply}`;
  return `This run does not fail each time. ${why}`;
}

/** Users know replicas that differ as D5, whether in their results or only in their states. */
export function withStatesAsD5(failure: WholeFailure): WholeFailure {
  if (failure.invariant !== "D3") return failure;
  return { ...failure, invariant: "D5", text: failure.text.replace("D3", "D5") };
}

/** Hides what only `writeFailure` needs, so that a failed assertion does not print the whole trace. */
export function withHiddenTrace(failure: WholeFailure): ApplicationFailure {
  const shown: readonly string[] = ["invariant", "witness", "calls", "faults", "text", "replay"];
  for (const name of Object.keys(failure)) Object.defineProperty(failure, name, { enumerable: shown.includes(name) });
  return failure;
}

export function zeroCounts(options: AnyOptions): Record<string, number> {
  const { conditions = [], nodes, processes } = options;
  const isProtocol = nodes === 0 && processes !== undefined;
  const names = isProtocol
    ? [...Object.values(COUNTED_OF_HOSTS), COUNTED.kills, COUNTED.pauses]
    : Object.values(COUNTED);
  return Object.fromEntries([...names, ...conditions].map((name) => [name, 0]));
}

export function addCounts(counts: Record<string, number>, more: ReadonlyMap<string, number>): void {
  for (const [name, count] of more) counts[name] = (counts[name] ?? 0) + count;
}

/** Says what the runs without a failure have shown, and what they have not. */
export function summarize(
  runs: number,
  counts: Readonly<Record<string, number>>,
  tally: CallTally,
  hasClients: boolean,
  unstruck: readonly string[] = [],
): string {
  const refusing = tally.ports.listRefusing();
  const neverDue = tally.timers.listNeverDue();
  const failing = tally.statements.listFailing();
  const unanswered = tally.listUnanswered();
  const {
    [COUNTED.calls]: calls,
    [COUNTED.successes]: successes,
    [COUNTED.locksHeld]: locksHeld,
    ...conditions
  } = counts;
  // The keys of `counts` say "clients" for processes too.
  const show = (name: string): string =>
    hasClients || (name !== COUNTED.kills && name !== COUNTED.pauses) ? name : name.replace("clients", "processes");
  const met = Object.entries(conditions).filter(([, count]) => count > 0);
  const missed = Object.keys(conditions)
    .filter((name) => conditions[name] === 0)
    .map((name) => (name === COUNTED.locksLost && locksHeld === 0 ? `${name} (it took none)` : show(name)));
  const load =
    calls === undefined
      ? "without nodes"
      : `with ${calls} ${calls === 1 ? "call" : "calls"}, of which ${successes} succeeded`;
  return [
    `simulate: no failure in ${runs} ${runs === 1 ? "run" : "runs"} ${load}`,
    ...(met.length === 0 ? [] : [`  ${met.map(([name, count]) => `${show(name)}: ${count}`).join(", ")}`]),
    ...tally.replies.listServers().map((line) => `  ${line}`),
    ...(neverDue.length === 0 ? [] : [`  These timers never came due: ${neverDue.join(", ")}`]),
    ...(unanswered.length === 0 ? [] : [`  These calls never reached their machine: ${unanswered.join(", ")}`]),
    ...failing.map((error) => `  No statement of this process succeeded: ${error}`),
    ...(unstruck.length === 0 ? [] : [`  These faults never struck: ${unstruck.join("; ")}`]),
    ...(refusing.length === 0 ? [] : [`  These ports refused all connections: ${refusing.join(", ")}`]),
    ...(missed.length === 0 ? [] : [`  Your code never met: ${missed.join(", ")}`]),
  ].join("\n");
}
