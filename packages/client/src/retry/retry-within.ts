import { type Clock, isUnavailable, nextBackoffMs, QuorateError } from "@quorate/base";
import { type CallOptions, callOptionsOf } from "@quorate/machine";
import { CLIENT_LIMITS } from "../limits.ts";
import { pause } from "./limit-wait.ts";

/** A frozen node keeps its connections open, so an attempt must end before the call does. */
const FIRST_ATTEMPT_MS = 2_000;
const ATTEMPT_MS_MAX = 60_000;
const PAUSE_MS = 100;

/**
 * Repeats `attempt` until it succeeds, or the time of `options` is over. It is for requests to nodes, which the client
 * sends only once. After an attempt has used up its limit, the next one gets twice as long, so a slow node can answer.
 *
 * @throws the first error that `mayRetry` rejects; at the deadline, the last one that says more than "too late".
 */
export async function retryWithin<T>(
  clock: Pick<Clock, "after" | "nowMs">,
  options: CallOptions,
  attempt: (limit: CallOptions & { readonly timeoutMs: number }) => Promise<T>,
  mayRetry: (error: QuorateError) => boolean = isUnavailable,
): Promise<T> {
  const endMs = clock.nowMs() + ((options.timeoutMs ?? CLIENT_LIMITS.timeoutMs) || Infinity);
  const leftMs = (): number => Math.ceil(endMs - clock.nowMs());
  let failure: QuorateError | undefined;
  for (let attemptMs = FIRST_ATTEMPT_MS; ;) {
    const beganMs = clock.nowMs();
    try {
      return await attempt({ ...callOptionsOf(options), timeoutMs: Math.max(1, Math.min(attemptMs, leftMs())) });
    } catch (error) {
      if (!(error instanceof QuorateError) || !mayRetry(error)) throw error;
      // The last attempt may be too short for any answer.
      if (failure === undefined || (error.code !== "DEADLINE" && leftMs() > 0)) failure = error;
    }
    // A node may give up shortly before its sender does.
    if (clock.nowMs() - beganMs > attemptMs / 2) attemptMs = nextBackoffMs(attemptMs, ATTEMPT_MS_MAX);
    if (leftMs() > 0) await pause(clock, Math.min(PAUSE_MS, leftMs()), options.signal);
    if (leftMs() <= 0) throw failure;
  }
}
