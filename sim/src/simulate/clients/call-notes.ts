/** Tells the parts of a run what they need to know of a client's call: the habits, the counts, the tally and the leaks. */
import { QuorateError } from "@quorate/base";
import { HeldLock } from "@quorate/lock";
import type { ClientMachine } from "../../world/virtual-world.ts";
import { findLifetimesMs, hasTimeLimit, needsHistory, readsStale, watchesKeys } from "../story/call-hints.ts";
import { TOO_BUSY } from "../faults/client-faults.ts";
import type { Stage } from "../faults/stage.ts";
import type { ClientStep } from "../faults/client-step.ts";
import type { DueTimes } from "../faults/due-times.ts";
import type { Leaks } from "./leaks.ts";
import { COUNTED, COUNTED_IF_USED, type Story, type StoryEvent } from "../story/story.ts";
import type { WatchedCall } from "../story/watched-calls.ts";

type NotingStage = Stage & { readonly leaks: Leaks; readonly dueTimes: DueTimes };

const COUNTED_CODES: Readonly<Record<string, string>> = {
  OVERLOADED: COUNTED_IF_USED.overloads,
  COMPACTED: COUNTED_IF_USED.compacted,
  TRIMMED: COUNTED_IF_USED.trimmed,
};

/** Returns the arguments with which to make the call. */
export function noteCall(
  stage: NotingStage,
  machine: ClientMachine,
  client: number,
  call: WatchedCall,
): readonly unknown[] {
  const { habits, story, leaks, history } = stage;
  for (const ms of findLifetimesMs(call, machine.process.clock.wallMs())) habits.noteLifetime(ms);
  if (needsHistory(call)) habits.historyUsers.add(client);
  if (watchesKeys(call)) story.expect(COUNTED_IF_USED.compacted);
  if (call.shape.endsWith(".work")) story.expect(COUNTED_IF_USED.repeatedJobs);
  if (readsStale(call)) habits.staleReaders.add(client);
  leaks.noteCall(machine, call);
  stage.ttls.noteCall(call);
  stage.dueTimes.noteCall(machine, call);
  if (call.shape === "replicate") return history.adaptReplicate(call, machine.name!);
  return isTransaction(call) ? notingReruns(story, machine.name!, call) : call.values;
}

export function describeBeginning(call: WatchedCall): ClientStep["begins"] {
  if (call.isWrite) return isTransaction(call) ? "transaction" : "write";
  // A call without a time limit waits for a busy cluster.
  if (!call.isOptional || !hasTimeLimit(call)) return undefined;
  return call.shape.startsWith("lock.") ? "request" : "read";
}

export function noteResult(
  stage: NotingStage,
  machine: ClientMachine,
  call: WatchedCall,
  result: unknown,
  event: StoryEvent | null,
): void {
  const { story, leaks } = stage;
  story.count(COUNTED.successes);
  story.tally.noteResult(call, result);
  if (result instanceof HeldLock) leaks.noteGrant(machine, call, result);
  if (
    !call.shape.endsWith(".watch.next") ||
    (result as IteratorResult<{ kind?: unknown } | null, undefined>).value?.kind !== "compacted"
  )
    return;
  story.count(COUNTED_IF_USED.compacted);
  if (event !== null) event.isNotable = true;
}

export function noteError(story: Story, call: WatchedCall, error: unknown): void {
  if (!(error instanceof QuorateError)) return story.tally.noteError(call, error);
  if (error.message !== TOO_BUSY) story.tally.noteError(call, error);
  if (error.outcome === "unknown" && !call.shape.startsWith("lock.")) story.count(COUNTED.unknownOutcomes);
  const counted = COUNTED_CODES[error.code];
  if (counted !== undefined) story.count(counted);
}

export function noteJob(story: Story, job: unknown): void {
  if ((job as { readonly attempt: number }).attempt > 1) story.count(COUNTED_IF_USED.repeatedJobs);
}

function isTransaction({ shape, values }: WatchedCall): boolean {
  return shape === "transact" && typeof values[0] === "function";
}

function notingReruns(story: Story, who: string, { values: [run, ...rest], site }: WatchedCall): readonly unknown[] {
  let runs = 0;
  story.expect(COUNTED_IF_USED.reruns);
  const counted = (tx: unknown): unknown => {
    if (++runs > 1) {
      story.count(COUNTED_IF_USED.reruns);
      if (!site.isIndirect) story.add("note", who, "runs the function of transact again", site.line);
    }
    return (run as (tx: unknown) => unknown)(tx);
  };
  return [counted, ...rest];
}
