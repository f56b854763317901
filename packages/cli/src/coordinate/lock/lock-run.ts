import { basename } from "node:path";

import { isLaterRefusal, isOutage, QuorateError, waitBriefly } from "@quorate/base";
import { type HeldLock, JEOPARDY_FRACTION } from "@quorate/lock";
import { createNodeClock } from "@quorate/log/node";

import { checkPeriod, isTransient, pauseAfter, type Quorate } from "@quorate/sdk";
import {
  END_SIGNALS,
  EXIT_LOCK_BUSY,
  EXIT_LOCK_LOST,
  EXIT_NO_CLUSTER,
  Interruption,
  SIGNAL_EXIT_CODE,
} from "./exit-codes.ts";
import { checkCanGuard, GuardedCommand, sharesTerminal } from "./guard/guarded-command.ts";
import { describeBusy } from "./lock-busy.ts";
import { modeOf, type ModeOptions } from "./lock-mode.ts";
import { type CommonOptions, deadlineOf, timeoutOf, withCluster } from "../../shared/options.ts";
import { printMessage } from "../../shared/output.ts";

/**
 * Signals that are not forwarded at a terminal, because the terminal sends them to the command too.
 */
const TERMINAL_SIGNALS: readonly NodeJS.Signals[] = ["SIGINT", "SIGHUP", "SIGQUIT"];
/**
 * Signals that are forwarded to the command. SIGUSR1 is missing, because Node itself uses it to
 * open its inspector.
 */
const FORWARDED_SIGNALS: readonly NodeJS.Signals[] = [...END_SIGNALS, "SIGUSR2"];

/** Options for running a command under a lock. */
export interface LockRunOptions extends CommonOptions, ModeOptions {
  /**
   * If the holder of the lock dies or loses its connection to the cluster, the lock is released
   * after this many milliseconds.
   */
  readonly ttl: number;
  /** Fail immediately if the lock is busy, instead of waiting for it. */
  readonly try: boolean;
  /** Milliseconds in which there may be only one successful run. */
  readonly oncePer?: number;
  /** Milliseconds after which the command is stopped; 0 means no limit. */
  readonly holdMax?: number;
  readonly quiet: boolean;
  /** Called if the session ends while this process waits for the lock. The wait continues. */
  readonly onSessionEnded?: () => void;
}

/** Acquires a lock, runs `command` and releases the lock. Returns the exit code. */
export function runUnderLock(name: string, command: readonly string[], options: LockRunOptions): Promise<number> {
  return runWithCluster(options, (quorate) => acquireAndRun(quorate, name, command, options));
}

/**
 * Runs `command` while this process is the elected leader. If this process loses the leadership,
 * the command is stopped, and runs again once this process is elected again. Returns the exit code
 * of the first run that ends by itself.
 */
export function runWhileLeader(name: string, command: readonly string[], options: LockRunOptions): Promise<number> {
  return runWithCluster(options, async (quorate) => {
    const { signal } = new AbortController();
    let wasServed = false;
    // Only a client that the cluster has served can lose a session.
    const onSessionEnded = (): void => void (wasServed = true);
    for (;;) {
      try {
        const code = await acquireAndRun(quorate, name, command, { ...options, timeout: 0, onSessionEnded });
        if (code !== EXIT_LOCK_LOST) return code;
        wasServed = true;
      } catch (error) {
        // At the start, an error probably needs an operator. After that, this process must survive
        // temporary errors, such as a full disk.
        if (!wasServed && !isLaterRefusal(error)) throw error;
        await pauseAfter(error, signal);
      }
    }
  });
}

async function runWithCluster(options: LockRunOptions, work: (quorate: Quorate) => Promise<number>): Promise<number> {
  checkCanGuard();
  try {
    return await withCluster({ ...options, sessionTtlMs: options.ttl }, work);
  } catch (error) {
    const isUnreachable = error instanceof QuorateError && (error.code === "NO_REPLICA" || error.code === "NO_LEADER");
    if (!isUnreachable) throw error;
    printMessage(`no cluster: ${error.message} (${error.code})`);
    return EXIT_NO_CLUSTER;
  }
}

async function acquireAndRun(
  quorate: Quorate,
  name: string,
  command: readonly string[],
  options: LockRunOptions,
): Promise<number> {
  const held = await acquire(quorate, name, command, options);
  if (typeof held === "number") return held;
  const { oncePer, holdMax } = options;
  const endMs = performance.now() + (holdMax || Infinity);
  if (oncePer === undefined) return runHolding(held, command, endMs);
  const period = await checkPeriod(quorate, held, oncePer, timeoutOf(options));
  if (!period.isDue) {
    await release(held);
    const { startedAtMs, by } = period.last;
    const at = new Date(startedAtMs).toISOString();
    if (!options.quiet) printMessage(`${name} has already run in this period, at ${at} on ${by}`);
    return 0;
  }
  return runHolding(held, command, endMs, async (wasInterrupted) => {
    // A command may obey a signal by exiting with 0.
    if (wasInterrupted)
      return printMessage(`the command was told to stop, so the run was not recorded: ${name} is still due`);
    try {
      if (await period.record()) return;
    } catch (error) {
      // The exit code for a missing cluster would tell a script that the command has not run.
      if (!isTransient(error) && !isOutage(error)) throw error;
      return printMessage(
        `the cluster did not confirm the run, so ${name} may run again in this period: ${(error as Error).message}`,
      );
    }
    printMessage(`the lock was lost, so the run was not recorded: ${name} may run again in this period`);
  });
}

/**
 * Returns the acquired lock, or the exit code if it cannot be acquired.
 *
 * With `oncePer`, but without `try` and `timeout`, this function waits as long as another machine
 * runs the job. If it gave up, the exit code would report a failure, although the other machine
 * runs the job as it should.
 */
async function acquire(
  { lock, owner }: Quorate,
  name: string,
  command: readonly string[],
  options: LockRunOptions,
): Promise<HeldLock | number> {
  using interruption = new Interruption();
  const { signal } = interruption;
  // Other clients see the value, and the log keeps it. So it names only the program: the arguments may hold passwords.
  const program = basename(command[0]!.split(/[\s=]/)[0]!);
  const value = new TextEncoder().encode(`${owner} ${program}`).subarray(0, 256);
  const { timeoutMs } = timeoutOf(options);
  // After SIGTERM, the command has as long to end as under a lock in jeopardy.
  const holdMsMax = options.holdMax ? options.holdMax + Math.ceil(options.ttl * JEOPARDY_FRACTION) : 0;
  const lockOptions = { ...modeOf(options), signal, value, holdMsMax };
  const waitsForRun = options.oncePer !== undefined && !options.try && options.timeout === undefined;
  // `describeBusy` asks the cluster who holds the lock. If this query fails, this process exits
  // with the error that no cluster can be reached. A process that waits for a long run on another
  // machine must not exit only because the cluster elects a new leader. So its queries get enough
  // time for an election. Other queries get the rest of the time, but at least a second.
  const endMs = deadlineOf({ timeoutMs });
  const queryMs = (): number => (waitsForRun ? timeoutMs : Math.max(1_000, Math.ceil(endMs - performance.now())));
  try {
    for (;;) {
      const held = await acquireWithin(timeoutMs, options, (remainingMs) => {
        const attemptOptions = { ...lockOptions, timeoutMs: remainingMs };
        return options.try ? lock.tryAcquire(name, attemptOptions) : lock.acquire(name, attemptOptions);
      });
      if (held !== null) return held;
      const busy = await describeBusy(lock, [name], { timeoutMs: queryMs(), signal });
      if (waitsForRun) continue;
      if (!options.quiet) printMessage(busy);
      return EXIT_LOCK_BUSY;
    }
  } catch (error) {
    if (interruption.exitCode !== null) return interruption.exitCode;
    throw error;
  }
}

/**
 * Calls `attempt` until it returns a lock, or null because the lock is busy. Also returns null after
 * `timeoutMs`; 0 means no limit.
 *
 * One attempt is not always enough. If this machine has no network for longer than its session lives,
 * the cluster removes it from the queue for the lock.
 *
 * @param attempt - gets the remaining time in milliseconds; 0 means no limit.
 */
async function acquireWithin(
  timeoutMs: number,
  { onSessionEnded }: LockRunOptions,
  attempt: (remainingMs: number) => Promise<HeldLock | null>,
): Promise<HeldLock | null> {
  const endMs = performance.now() + timeoutMs;
  let remainingMs = timeoutMs;
  for (;;) {
    try {
      return await attempt(remainingMs);
    } catch (error) {
      const code = error instanceof QuorateError ? error.code : null;
      if (code === "DEADLINE") return null;
      // `LOCK_LOST` means that a forced release took the lock away before this machine knew that it had
      // the lock.
      if (code !== "SESSION_ENDED" && code !== "LOCK_LOST") throw error;
      if (code === "SESSION_ENDED") onSessionEnded?.();
    }
    if (timeoutMs > 0) remainingMs = Math.max(1, endMs - performance.now());
  }
}

/**
 * Runs the command and then releases the lock.
 *
 * While the command runs, it gets these signals:
 *
 * - SIGTERM if the cluster stops confirming the lock, if a forced release revokes the lock, or at `endMs`.
 * - SIGKILL if the lock is lost.
 * - SIGSTOP if the lock has expired according to the wall clock, but not according to the monotonic
 *   clock and the uptime. Either somebody has set the wall clock, or this virtual machine was
 *   paused. When the cluster confirms the lock again, the command gets SIGCONT.
 *
 * @param endMs - when `--hold-max` is over, by `performance.now()`.
 * @param onSuccess - called before the release if the command exits with 0. It learns whether one of
 *   `END_SIGNALS` has arrived.
 */
async function runHolding(
  held: HeldLock,
  command: readonly string[],
  endMs: number,
  onSuccess: (wasInterrupted: boolean) => Promise<void> = () => Promise.resolve(),
): Promise<number> {
  const atTerminal = sharesTerminal();
  const stop = new AbortController();
  const forward = (signal: NodeJS.Signals): void => {
    if (signal !== "SIGUSR2") stop.abort();
    if (!atTerminal || !TERMINAL_SIGNALS.includes(signal)) guardedCommand.signal(signal);
  };
  // Before the command starts, or its first Ctrl-C could end this process.
  for (const signal of FORWARDED_SIGNALS) process.on(signal, forward);
  const env = { QUORATE_FENCING_TOKEN: String(held.token) };
  const guardedCommand = new GuardedCommand(command, env, () => held.remainingMs());
  let isLost = false;
  const signalCommand = (): void => {
    const { state } = held;
    if (state === "released") return;
    if (state === "held") return guardedCommand.signal("SIGCONT");
    if (state === "jeopardy" && held.remainingMs() === 0) return guardedCommand.signal("SIGSTOP");
    isLost = true;
    if (state === "lost") void guardedCommand.kill();
    else guardedCommand.signal("SIGTERM");
  };
  const stopListening = held.onState(signalCommand);
  if (held.state !== "held") signalCommand();
  const clock = createNodeClock();
  let isTimeOver = false;
  const cancelTimer = clock.after(Math.max(0, endMs - performance.now()), () => {
    isTimeOver = true;
    guardedCommand.signal("SIGTERM");
  });
  const code = await guardedCommand.exitCode;
  cancelTimer();
  stopListening();
  // The timer is late if this process was frozen, or its machine slept.
  isTimeOver ||= held.state === "lost" && (held.signal.reason as QuorateError).reason === "lock-held-too-long";
  isLost ||= isTimeOver || guardedCommand.isOverdue;
  // Processes that a killed command leaves behind must not keep running without the lock.
  if (isLost || (code > SIGNAL_EXIT_CODE && code < SIGNAL_EXIT_CODE + 32)) await guardedCommand.kill();
  guardedCommand.release();
  for (const signal of FORWARDED_SIGNALS) process.off(signal, forward);
  if (code === 0 && !isLost) await onSuccess(stop.signal.aborted);
  await waitBriefly(clock, stop.signal, release(held), () => undefined);
  if (!isLost) return code;
  const why = isTimeOver ? "the time of --hold-max was over" : explainLoss(held);
  printMessage(`${why}, so the command was stopped (LOCK_LOST)`);
  return EXIT_LOCK_LOST;
}

function explainLoss({ revoked, signal }: HeldLock): string {
  if (revoked) return "the lock was revoked (quorate lock audit says why)";
  const hasSessionEnded = signal.aborted && (signal.reason as QuorateError).reason === "lock-session-ended";
  return hasSessionEnded ? "the session of the lock has ended" : "the cluster did not confirm the lock in time";
}

/**
 * Releases the lock. If the cluster does not answer, stops waiting when the lock expires, because
 * the log then releases it anyway.
 */
async function release(held: HeldLock): Promise<void> {
  const lockExpired = new Promise<void>((resolve) => setTimeout(resolve, held.remainingMs()).unref());
  const released = held.release().catch((error: unknown) => {
    if (!(error instanceof QuorateError)) throw error;
    printMessage(`${error.message} (${error.code})`);
  });
  await Promise.race([released, lockExpired]);
}
