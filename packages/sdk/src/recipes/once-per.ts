import { argument, asWrite, errorAfterWorkBegan, errorAfterWorkEnded, leasedRunsOf, QuorateError } from "@quorate/base";
import { limitWait, shareTimeLimit } from "@quorate/client";
import type { AcquireOptions, HeldLock } from "@quorate/lock";
import { CALL_OPTIONS, type CallOptions, callOptionsOf, defaultTimeoutOf } from "@quorate/machine";
import type { Quorate } from "../connection.ts";
import { checkCalendar, parseCalendar } from "./calendar.ts";
import type { Calendar } from "./calendar-types.ts";
import { HoldingGuard, holdLimitOf } from "./holding.ts";
import { QUORATE_RULE } from "./name-rule.ts";
import { PERIOD_MS_MIN, checkPeriod } from "./period.ts";
import { toolsOf } from "./tools.ts";

/** `delayMs` goes to the lock, which checks it. */
const OPTIONS = argument.options({ ...CALL_OPTIONS, delayMs: argument.anything, holdMsMax: argument.duration });
const CALENDAR = argument.knownFields({ cron: argument.text(1, 256), timeZone: argument.text(1, 256) });
const PERIOD_ARGUMENTS = signatureWith({ periodMs: argument.wholeNumber(PERIOD_MS_MIN) });
const CALENDAR_ARGUMENTS = signatureWith({ calendar: CALENDAR });

function signatureWith(when: argument.Signature): argument.Signature {
  return asWrite({ quorate: QUORATE_RULE, name: argument.text(1), ...when, job: argument.callback, options: OPTIONS });
}

/**
 * Runs `job` unless it has already run in this period, on any machine. Returns whether this call
 * ran the job. Call this function on every machine, and several times per period. If a run fails,
 * the next call then runs the job again.
 *
 * A run may begin up to a tenth of the period early, so that a daily job can be started at the same
 * time each day. That does not make later runs due any earlier. A run on a machine that dies does
 * not count. Runs by `quorate lock run NAME --once-per` count too if NAME is the name of this job.
 *
 * @param name - name of the job, and of the lock that it holds. While another machine runs the job,
 * this function returns false immediately.
 * @param periodMs - at least 60,000; or a calendar. The job is then due if a time of the calendar has come
 * since its last run began. The very first call only starts the calendar.
 * @param job - should end when its signal aborts, because another machine may then run the job
 * soon.
 * @param options - limit the requests before the job. The lock stays until `job` ends, so that no second run overlaps it,
 * but at most for `holdMsMax`.
 * @throws what `job` throws, and QuorateError `LOCK_LOST` if the signal of `job` aborted before it returned, or
 *   the lock was lost. In both cases, the job is due again. The outcome `not-applied` means that `job` has not begun.
 * @example
 * ```ts
 * import { connect, oncePer } from "quorate";
 *
 * const q = connect();
 * const writeReport = () => console.log("the daily report");
 * setInterval(() => oncePer(q, "report", 86_400_000, writeReport).catch(console.error), 60_000);
 * ```
 */
export async function oncePer(
  quorate: Quorate,
  name: string,
  periodMs: number | Calendar,
  job: (signal: AbortSignal, held: HeldLock) => void | Promise<void>,
  options: CallOptions | (CallOptions & Pick<AcquireOptions, "holdMsMax">) = {},
): Promise<boolean> {
  const isCalendar = typeof periodMs === "object" && periodMs !== null;
  argument.checkArguments("oncePer", isCalendar ? CALENDAR_ARGUMENTS : PERIOD_ARGUMENTS, arguments);
  return (await tryOncePer(quorate, name, periodMs, job, options)) ?? false;
}

/** Like `oncePer`, but trusts its arguments. Returns null if another caller has the lock, so that it is unknown whether the job is due. */
export async function tryOncePer(
  ...[quorate, name, periodMs, job, options = {}]: Parameters<typeof oncePer>
): Promise<boolean | null> {
  const isCalendar = typeof periodMs === "object" && periodMs !== null;
  if (isCalendar) parseCalendar(periodMs);
  const { clock } = toolsOf(quorate);
  const remaining = shareTimeLimit(clock, callOptionsOf(options), defaultTimeoutOf(quorate.client));
  const { delayMs } = options as AcquireOptions;
  const lockOptions = { ...remaining(), ...holdLimitOf(options as AcquireOptions) };
  const held = await quorate.lock.tryAcquire(name, delayMs === undefined ? lockOptions : { ...lockOptions, delayMs });
  if (held === null) return null;
  const guard = new HoldingGuard(held);
  let hasBegun = false;
  try {
    const period = await (isCalendar
      ? checkCalendar(quorate, held, periodMs, remaining)
      : checkPeriod(quorate, held, periodMs, remaining()));
    // The lock may have been lost while `checkPeriod` waited for the cluster.
    if (!period.isDue || !guard.mayContinue()) return false;
    await leasedRunsOf(quorate.client).run(guard, {
      work: () => {
        hasBegun = true;
        return job(guard.signal, held);
      },
      record: async () => {
        const isRecorded = await period.record().catch((error: unknown) => {
          throw errorAfterWorkEnded(error);
        });
        if (!isRecorded) throw notRecordedError(name, held.token);
      },
    });
    return true;
  } catch (error) {
    throw hasBegun ? errorAfterWorkBegan(error) : error;
  } finally {
    const { timeoutMs = 0, signal } = hasBegun ? {} : remaining();
    // After the limits of the call, the release continues in the background.
    await limitWait(clock, timeoutMs, signal, guard.release(), (_, why) => new Error(why)).catch(() => undefined);
  }
}

function notRecordedError(name: string, token: number): QuorateError {
  const message = `The job ${name} has run, but it lost its lock meanwhile, so the run does not count: another machine may have run it too, or will run it again.`;
  return new QuorateError("LOCK_LOST", message, { outcome: "applied", detail: { lock: name, token } });
}
