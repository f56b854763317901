import {
  argument,
  asWrite,
  describeThrown,
  errorAfterWorkBegan,
  forwardAbort,
  leasedRunsOf,
  QuorateError,
  waitBriefly,
  warn,
} from "@quorate/base";
import type { Quorate } from "../connection.ts";
import { parseCalendar } from "./calendar.ts";
import type { Calendar, ScheduleOptions } from "./calendar-types.ts";
import { readClusterDate } from "./cluster-date.ts";
import { type HoldLimit, holdLimitOf, recipeWaitsOut, sleep, warnIfFull } from "./holding.ts";
import { tryOncePer } from "./once-per.ts";
import { toolsOf } from "./tools.ts";

/** A run may have failed or died elsewhere, and a machine that has slept must notice the time. */
const CHECK_MS = 60_000;
const RETRY_MS = 1_000;
/** The holder of the lock may have been stopping, as in a deploy, without running the function. */
const SECOND_LOOK_MS = 200;
/** The date of the cluster is a lower bound, so a check right at the time might come too early. */
const LATE_MS = 50;

const { abortSignal, callback, duration, knownFields, optional, text } = argument;
const ARGUMENTS = asWrite({
  name: text(1, 128),
  options: knownFields({
    cron: text(1, 256),
    timeZone: text(1, 256),
    signal: optional(abortSignal),
    holdMsMax: optional(duration),
    onFailed: optional(callback),
  }),
  run: callback,
});

/** Implements `Quorate.schedule`. `locks` returns the prefix of its lock, once a node has answered. */
export async function schedule(
  quorate: Quorate,
  locks: () => string,
  name: string,
  options: ScheduleOptions,
  run: (signal: AbortSignal) => unknown,
): Promise<void> {
  argument.checkArguments("schedule", ARGUMENTS, [name, options, run]);
  const { cron, timeZone, signal = new AbortController().signal } = options;
  const nextTime = parseCalendar(options, "schedule");
  let hasEverBegun = false;
  let isSecondLook = false;
  while (!signal.aborted) {
    let [pauseMs, hasBegun] = [CHECK_MS, false];
    const begin = async (lost: AbortSignal): Promise<void> => {
      hasBegun = true;
      hasEverBegun = true;
      await run(lost);
    };
    try {
      const beforeMs = await readClusterDate(quorate, { signal });
      const wasLocked = await runIfDue(quorate, locks(), name, { cron, timeZone }, begin, signal, holdLimitOf(options));
      hasBegun = false;
      isSecondLook = wasLocked && !isSecondLook;
      if (isSecondLook) pauseMs = SECOND_LOOK_MS;
      pauseMs = Math.min(pauseMs, nextTime(beforeMs) + LATE_MS - (await readClusterDate(quorate, { signal })));
    } catch (error) {
      if (hasBegun) reportFailure(name, options, error);
      else if (signal.aborted) return;
      else if (!recipeWaitsOut(error)) throw hasEverBegun ? errorAfterWorkBegan(error) : error;
      else {
        warnIfFull(toolsOf(quorate), error);
        pauseMs = RETRY_MS;
      }
    }
    await sleepWhileOpen(quorate, Math.max(0, pauseMs), signal);
  }
}

/** Also resolves when the client has closed. The next request then fails with `CLOSED`. */
async function sleepWhileOpen(quorate: Quorate, ms: number, signal: AbortSignal): Promise<void> {
  const wake = new AbortController();
  const stopForwarding = forwardAbort([signal, leasedRunsOf(quorate.client).ended], wake);
  await sleep(toolsOf(quorate), ms, wake.signal);
  stopForwarding();
}

/**
 * After `stop`, waits for a run that has begun, but only briefly for its record and the release of its lock. Returns whether
 * another process had the lock.
 */
async function runIfDue(
  quorate: Quorate,
  locks: string,
  name: string,
  calendar: Calendar,
  run: (signal: AbortSignal) => Promise<void>,
  stop: AbortSignal,
  limit: HoldLimit,
): Promise<boolean> {
  const { promise: ended, resolve: noteEnd } = Promise.withResolvers<void>();
  const job = (lost: AbortSignal): Promise<void> => (noteEnd(run(lost)), ended);
  const once = tryOncePer(quorate, locks + name, calendar, job, { ...limit, signal: stop });
  await Promise.race([once, ended.catch(() => undefined)]);
  const hasRun = await waitBriefly<unknown>(toolsOf(quorate).clock, stop, once, async () => {
    await ended.catch((error: unknown) => {
      throw errorAfterWorkBegan(error);
    });
    const message = `The schedule "${name}" was stopped before the cluster had confirmed its run, which may be repeated.`;
    throw new QuorateError("ABORTED", message, { outcome: "applied" });
  });
  return hasRun === null;
}

function reportFailure(name: string, { onFailed }: ScheduleOptions, error: unknown): void {
  if (onFailed !== undefined) return onFailed(error);
  const message = `the schedule "${name}" has failed, and runs again within a minute: ${describeThrown(error)}`;
  warn(error instanceof QuorateError ? error : new Error(message, { cause: error }));
}
