/**
 * Tells a cluster that is stuck from one that is slow. Low limits make a run slow on purpose, so once the faults and the
 * load have ended, every check waits by `eventually`, and every call that must succeed is `PATIENT`.
 */
import type { InvariantId, Report, Violation } from "./catalogue.ts";

/**
 * What has not happened after this time never will. It is three times the longest pause before the product retries
 * something (a timer that has thrown). It must stay below five minutes: then idle sessions, held logs and histories
 * expire, which would end a stall by accident.
 */
export const STUCK_MS: number = 180_000;
export const PATIENT: { readonly timeoutMs: number } = { timeoutMs: STUCK_MS };

const POLL_MS = 100;
/** The pause between two polls grows to this share of the time waited, so that a failing run stays cheap. */
const POLL_SHARE = 1 / 50;

/** What a wait needs of a run. */
export interface Waiter {
  readonly nowMs: number;
  readonly hasDefaultLimits: boolean;
  readonly violation: Violation | null;
  readonly report: Report;
  sleep(ms: number): Promise<void>;
}

/** A bound on time. It applies only in runs with the default limits. */
export interface PromisedTime {
  readonly ms: number;
  /** What the manual promises, and on which page. `ms` adds a margin to that. */
  readonly promise: string;
}

/** Empty or undefined if there is none. A pair names another invariant than the wait does. */
export type Problem = string | readonly [invariant: InvariantId, what: string] | undefined;

export interface WaitOptions {
  readonly within?: PromisedTime;
  readonly pollMs?: number;
}

/** Waits until `findProblem` finds none. Reports the last problem if the run is stuck, or has broken a promise. */
export async function eventually(
  waiter: Waiter,
  invariant: InvariantId,
  findProblem: () => Problem | Promise<Problem>,
  { within, pollMs = POLL_MS }: WaitOptions = {},
): Promise<void> {
  const beganMs = waiter.nowMs;
  const bound = waiter.hasDefaultLimits ? within : undefined;
  while (waiter.violation === null) {
    const problem = await findProblem();
    if (problem === undefined || problem === "") return;
    const waitedMs = waiter.nowMs - beganMs;
    if (waitedMs >= (bound?.ms ?? STUCK_MS)) {
      const [id, what] = typeof problem === "string" ? [invariant, problem] : problem;
      const verdict = bound === undefined ? `stuck for ${STUCK_MS} ms` : describeBreach(bound);
      return waiter.report(id, `${verdict}: ${what}`);
    }
    await waiter.sleep(Math.max(pollMs, waitedMs * POLL_SHARE));
  }
}

export function describeBreach({ ms, promise }: PromisedTime): string {
  return `slower than ${ms} ms, although ${promise}`;
}
