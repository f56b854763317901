/**
 * Ends a loop that takes no virtual time, and would therefore run for ever.
 *
 * A process has a budget for each moment. Its calls, its readings of the clock and `isLoaded()` use it up. The run then
 * fails, and these functions end the loop: `isLoaded()` returns false, the clock throws, and a call never returns.
 */
import type { CallSite } from "./call-site.ts";
import { findContext, findLeftover, findProcess, reportEscape, type VirtualPlatform } from "./context.ts";
import { noteOrigin } from "./stray-errors.ts";

const BUDGET = 5_000_000;
/** A correct program may read the clock for each of a million items, or send 100,000 calls at once. It does not retry 2,000 times. */
const COSTS = { clock: 2, isLoaded: 20, call: 20, retry: 2_500 };

interface Moment {
  readonly atMs: number;
  spent: number;
  /** The error of a call that has failed since the last call began. */
  failure: { readonly error: unknown } | null;
}

const moments = new WeakMap<VirtualPlatform, Moment>();

function findMoment(process: VirtualPlatform): Moment {
  const atMs = process.time.nowMs;
  let moment = moments.get(process);
  if (moment?.atMs !== atMs) moments.set(process, (moment = { atMs, spent: 0, failure: null }));
  return moment;
}

/** Charges the calling process. Returns false if it must stop. */
export function mayGoOn(step: "clock" | "isLoaded" | "call"): boolean {
  const process = findProcess();
  if (process === undefined) return findLeftover() === undefined;
  const moment = findMoment(process);
  if (moment.spent > BUDGET) return false;
  const { failure } = moment;
  moment.spent += COSTS[step === "call" && failure !== null ? "retry" : step];
  if (step === "call") moment.failure = null;
  if (moment.spent <= BUDGET) return true;
  const cause = failure === null ? "" : `Its call fails at once with ${String(failure.error)}\n`;
  reportEscape("is in a loop that takes no time", `${cause}Wait for a timer in each round, so that time can pass`);
  return false;
}

/** Stops the loops of a process whose run has failed, because time no longer passes. */
export function exhaustBudget(process: VirtualPlatform): void {
  findMoment(process).spent = Infinity;
}

/** Makes a call to Quorate, and notes its failure. */
export function callWithinBudget(
  call: { readonly text: string; readonly site: CallSite },
  invoke: () => unknown,
): unknown {
  const process = findProcess();
  if (process === undefined) return invoke();
  findContext()!.releaseImport?.();
  const isStopped = !mayGoOn("call");
  const noteFailure = (error: unknown): never => {
    findMoment(process).failure = { error };
    if (call.site.line !== "") noteOrigin(error, `${call.text} at ${call.site.line}`);
    throw error;
  };
  const result = invoke();
  if (!(result instanceof Promise)) return result;
  return isStopped ? result.then(never, never) : result.catch(noteFailure);
}

function never(): Promise<never> {
  return new Promise(() => undefined);
}
