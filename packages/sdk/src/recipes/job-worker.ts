import {
  backoffMs,
  describeThrown,
  forwardAbort,
  hasClass,
  Knob,
  leasedRunsOf,
  onAbort,
  QuorateError,
  waitBriefly,
  warn,
} from "@quorate/base";
import {
  compare,
  type FollowedMap,
  type KvEntry,
  type Operation,
  operation,
  type TransactionResult,
} from "@quorate/kv";
import type { HeldLock } from "@quorate/lock";
import { LocalLease } from "@quorate/machine";
import type { Quorate } from "../connection.ts";
import { DueJobs } from "./due-jobs.ts";
import { isTransient, pauseAfter, retryWhileDiskFull } from "./holding.ts";
import type { Job, WorkOptions } from "./job.ts";
import { gateOf, type JobGate, type Turn } from "./job-gate.ts";
import { JobIndex } from "./job-index.ts";
import type { JobKeys } from "./job-keys.ts";
import { operationsIn, parseJob, removeLabel, storeFailure } from "./stored-job.ts";
import { type RecipeTools, toolsOf } from "./tools.ts";

/** What a runner returns if the cluster already knows that the job is done. */
export const COMMITTED: unique symbol = Symbol("committed");

/** What a worker does with its jobs. `identity` names one job for good; its number repeats after a restore. */
export interface JobRunner<T> {
  /** Returns what a `JobHandler` may, or `COMMITTED`. */
  run(job: Job<T>, signal: AbortSignal, identity: string): unknown;
  /** Called before a job fails for good. Returns false if it has succeeded after all. */
  giveUp?(identity: string): Promise<boolean>;
  /** Called once the job has left the queue. Never rejects. */
  forget?(identity: string): Promise<void>;
}

/** A job that this worker has taken. */
interface Claim {
  readonly entry: KvEntry;
  readonly name: string;
  readonly label: string | undefined;
  readonly attempt: number;
  /** Revision in which the claim was created. Each claim on a job has a different one. */
  readonly revision: number;
  /** How long this worker may rely on the claim. */
  readonly localLease: LocalLease;
}

function identityOf({ entry, name }: Claim): string {
  return `${entry.createRevision}/${name}`;
}

class StoppedError extends QuorateError {
  constructor(id: number) {
    const message = `the worker was stopped before the cluster had answered about job ${id}, which may run again`;
    super("ABORTED", "unknown", message, { job: id });
  }
}

/** Longest pause between two attempts, in milliseconds. */
const RETRY_MS_MAX = 3_600_000;

/**
 * From this attempt on, or in its last, a job runs alone if its previous worker has died. An earlier start would make
 * all the jobs of a worker run one by one after any single crash.
 */
const ALONE_SINCE_ATTEMPT = 3;

/** Outlasts the longest pause, and removes the key if a worker of an earlier release ends the job. */
const REPORTED_TTL_MS = 24 * RETRY_MS_MAX;

/** If workers compete for the oldest job, each chooses at random among up to this many jobs. */
const CANDIDATES_MAX = new Knob("queues.candidatesMax", 64);

/**
 * Processes the jobs of a queue while one session lives. It watches the keys of the queue, so it
 * sends no requests while it waits for a job.
 *
 * To take a job, a worker creates a key, the claim. The cluster deletes this key when the
 * visibility timeout is over or the worker's session ends. Every later change of the job has the
 * condition that the claim still exists. So a worker that was too slow changes nothing.
 */
export class JobWorker<T> {
  readonly #quorate: Quorate;
  readonly #tools: RecipeTools;
  readonly #keys: JobKeys;
  readonly #runner: JobRunner<T>;
  readonly #options: Required<WorkOptions>;
  readonly #lockLost: AbortSignal;
  readonly #held: HeldLock;
  readonly #gate: JobGate;
  /** By the key of the job. The watch may still show these as free. */
  readonly #running = new Map<string, Promise<void>>();
  /** Jobs that this worker tried to take since the last change of the queue. */
  readonly #tried = new Set<string>();
  /** The next job is chosen at random among this many free jobs. */
  #candidateCount = 1;
  #wake: () => void = () => undefined;

  /** @param lost - aborts when this worker can no longer rely on its claims. */
  constructor(
    quorate: Quorate,
    keys: JobKeys,
    runner: JobRunner<T>,
    options: Required<WorkOptions>,
    lost: AbortSignal,
    held: HeldLock,
  ) {
    this.#quorate = quorate;
    this.#tools = toolsOf(quorate);
    this.#keys = keys;
    this.#runner = runner;
    this.#options = options;
    this.#lockLost = lost;
    this.#held = held;
    this.#gate = gateOf(quorate.client);
  }

  /**
   * Processes jobs until `#lockLost` or `options.signal` aborts, then waits for the running ones.
   */
  async run(): Promise<void> {
    const stopController = new AbortController();
    const stopForwarding = forwardAbort([this.#lockLost, this.#options.signal], stopController);
    const stop = stopController.signal;
    onAbort(stop, () => this.#wake());
    try {
      while (!stop.aborted) {
        try {
          await this.#startJobs(stop);
        } catch (error) {
          await pauseAfter(error, stop, this.#tools);
        }
      }
    } finally {
      stopForwarding();
      await Promise.all(this.#running.values());
    }
  }

  /** Starts jobs until `stop` aborts. */
  async #startJobs(stop: AbortSignal): Promise<void> {
    this.#tried.clear();
    let dueJobs: DueJobs | null = null;
    const index = new JobIndex(this.#keys);
    const queue = await this.#quorate.kv.follow(this.#keys.watchedRange, {
      signal: stop,
      onChange: (changes) => {
        for (const change of changes) index.noteChange(change);
        this.#tried.clear();
        dueJobs?.noteChange();
        this.#wake();
      },
    });
    dueJobs = new DueJobs(this.#quorate, index);
    onAbort(queue.ended, () => this.#wake());
    try {
      while (!queue.ended.aborted && !stop.aborted) {
        const key = this.#running.size < this.#options.concurrency ? this.#chooseJob(index) : null;
        // There must be no `await` between `#chooseJob` and the assignment to `#wake`. Otherwise,
        // the worker could miss a change of the queue, and continue to wait.
        if (key === null) await new Promise<void>((resolve) => (this.#wake = resolve));
        else if ((await this.#start(key, queue, stop, false)) === "suspect") await this.#start(key, queue, stop, true);
      }
    } finally {
      dueJobs.close();
      await queue.close();
    }
  }

  /** Returns the key of a job to start; null if there is none. */
  #chooseJob(index: JobIndex): string | null {
    const free: string[] = [];
    for (const key of index.freeJobs()) {
      if (free.length === this.#candidateCount) break;
      if (!this.#tried.has(key) && !this.#running.has(key)) free.push(key);
    }
    return free[Math.floor(this.#tools.random() * free.length)] ?? null;
  }

  /** Takes a job and starts it once the gate admits it, unless another worker is faster. */
  async #start(key: string, queue: FollowedMap, stop: AbortSignal, isAlone: boolean): Promise<"suspect" | null> {
    const takenKey = this.#keys.takenKey(this.#keys.nameOf(key));
    const isWanted = (): boolean => !stop.aborted && !queue.ended.aborted && queue.has(key) && !queue.has(takenKey);
    const turn: Turn = { isAlone, wake: () => this.#wake() };
    let claim: Claim | "suspect" | null = null;
    this.#gate.enter(turn);
    try {
      while (isWanted() && !this.#gate.admits(turn)) await new Promise<void>((resolve) => (this.#wake = resolve));
      if (isWanted()) claim = await this.#claim(key, queue, isAlone);
    } finally {
      if (claim === null || claim === "suspect") this.#gate.leave(turn);
    }
    if (claim === null || claim === "suspect") return claim;
    const runningJob = this.#process(claim);
    this.#running.set(key, runningJob);
    void runningJob.finally(() => {
      this.#running.delete(key);
      this.#gate.leave(turn);
      this.#wake();
    });
    return null;
  }

  /** Returns null if another worker was faster. A suspect may have killed its last worker, and is only taken `isAlone`. */
  async #claim(key: string, queue: FollowedMap, isAlone: boolean): Promise<Claim | "suspect" | null> {
    const name = this.#keys.nameOf(key);
    const [entry, label] = [queue.get(key)!, queue.get(this.#keys.labelKey(name))?.text];
    const [takenKey, attemptsKey, reportedKey] = [
      this.#keys.takenKey(name),
      this.#keys.attemptsKey(name),
      this.#keys.reportedKey(name),
    ];
    const { visibilityTimeoutMs: ttlMs, attemptsMax } = this.#options;
    const isCleared = isAlone || attemptsMax === 1 || queue.has(reportedKey);
    // The version of this key is the number of attempts so far.
    const isEarly = compare.version(attemptsKey, "<", Math.min(ALONE_SINCE_ATTEMPT, attemptsMax) - 1);
    const take = [
      operation.increment(attemptsKey),
      operation.put(takenKey, "", { ephemeral: true, ttlMs }),
      operation.delete(reportedKey),
    ];
    this.#tried.add(key);
    const { clock } = await this.#quorate.client.session({ signal: this.#options.signal });
    const sent = clock.read();
    const claiming = this.#quorate.kv
      .transaction()
      .when(
        compare.modRevision(key, "=", entry.modRevision),
        compare.absent(takenKey),
        // The claim must belong to the same session as the lock of this worker. Otherwise the claim
        // could end before `#lockLost` aborts.
        compare.lockHeld(this.#held.names[0]!, this.#held.token),
      )
      .do(operation.transaction(isCleared ? [] : [isEarly], take))
      .commit();
    const { succeeded, results, revision } = await this.#waitBriefly(claiming, Number(name));
    // If another worker was faster, choose among more jobs next time, so that the workers stop
    // competing for the same job.
    this.#candidateCount = succeeded
      ? Math.ceil(this.#candidateCount / 2)
      : Math.min(this.#candidateCount * 2, CANDIDATES_MAX.value);
    if (!succeeded) return null;
    const [counted] = results[0]?.kind === "transaction" ? results[0].results : [];
    if (counted?.kind !== "increment") return "suspect";
    return { entry, name, label, attempt: counted.value, revision, localLease: new LocalLease(clock, sent, ttlMs) };
  }

  /** Processes a job, and records how it ended. Never rejects. */
  async #process(claim: Claim): Promise<void> {
    const { entry, name, attempt, localLease } = claim;
    const parsed = parseJob(entry);
    const job: Job<T> = { id: Number(name), data: (parsed instanceof Error ? undefined : parsed.data) as T, attempt };
    const limit = limitJob(this.#tools, localLease, this.#lockLost, job.id);
    // Do not start the job if the signal has already aborted, for example because the reply to the
    // claim came late. Another worker may have the job by now.
    if (limit.signal.aborted) {
      // The session may outlive the doubt about it, and would then keep the claim until its time limit.
      this.#commit(claim, [operation.delete(this.#keys.takenKey(name))]).catch(() => undefined);
      return limit.stop();
    }
    try {
      if (parsed instanceof Error) throw parsed;
      if (attempt > this.#options.attemptsMax) throw new Error("its workers died or took too long");
      await leasedRunsOf(this.#quorate.client).run(limit, {
        work: () => Promise.race([this.#runner.run(job, limit.signal, identityOf(claim)), limit.expired]),
        isCommitted: (returned) => returned === COMMITTED,
        record: async (returned) => {
          if (!(await this.#waitBriefly(this.#finish(claim, operationsIn(returned)), job.id)))
            throw tooLateError(job.id);
        },
      });
    } catch (thrown) {
      const error = toError(thrown);
      const isFinal = parsed instanceof Error || attempt >= this.#options.attemptsMax;
      // Without an answer, the claim expires, and the job is then tried again.
      if (!(error instanceof StoppedError))
        await waitBriefly(
          this.#tools.clock,
          this.#options.signal,
          this.#recordFailure(claim, error, isFinal),
          () => undefined,
        );
      void this.#reportFailure(error, job);
      if (hasClass(error, "full")) await this.#awaitSpace();
    } finally {
      limit.stop();
    }
  }

  /** A full cluster still grants claims. So jobs that add data would use up their attempts, one job after the other. */
  async #awaitSpace(): Promise<void> {
    const { counter } = this.#keys;
    const stop = new AbortController();
    const stopForwarding = forwardAbort([this.#lockLost, this.#options.signal], stop);
    // The leader refuses this like any write that adds data, but its condition never holds.
    const probe = (): Promise<TransactionResult> =>
      this.#quorate.kv
        .transaction()
        .when(compare.version(counter, "<", 0))
        .do(operation.append(counter, "0"))
        .commit({ signal: stop.signal });
    try {
      await retryWhileDiskFull(this.#tools, probe, () => !stop.signal.aborted);
    } catch (thrown) {
      if (!isTransient(thrown) && !stop.signal.aborted) warn(toError(thrown));
    } finally {
      stopForwarding();
    }
  }

  #waitBriefly<R>(request: Promise<R>, id: number): Promise<R> {
    return waitBriefly(this.#tools.clock, this.#options.signal, request, () => {
      throw new StoppedError(id);
    });
  }

  async #recordFailure(claim: Claim, error: Error, isFinal: boolean): Promise<void> {
    const ttlMs = backoffMs(this.#options.retryMs, claim.attempt - 1, RETRY_MS_MAX);
    const [keys, { name, attempt, localLease }] = [this.#keys, claim];
    // The count of attempts is gone if the job was cancelled meanwhile.
    const isCurrent = [compare.value(keys.attemptsKey(name), "=", String(attempt))];
    const report = operation.put(keys.reportedKey(name), "", { ttlMs: REPORTED_TTL_MS });
    try {
      if (isFinal) {
        const hasFailed = (await this.#runner.giveUp?.(identityOf(claim))) ?? true;
        const failure = operation.transaction(isCurrent, storeFailure(keys, claim.entry, error));
        if (await (hasFailed ? this.#remove(claim, [failure], []) : this.#finish(claim, []))) return;
      } else {
        const pause = operation.put(keys.takenKey(name), "failed", { ttlMs });
        const retry = operation.transaction(isCurrent, [pause, report], [operation.delete(keys.takenKey(name))]);
        if (await this.#commit(claim, [retry])) return;
      }
      // An attempt that was only too slow is no suspect. One that has stalled the process until its session ended is.
      if (!(localLease.remainingMs() > 0) && this.#held.remainingMs() > 0)
        await this.#quorate.kv
          .transaction()
          .when(...isCurrent)
          .do(report)
          .commit({ signal: this.#lockLost });
    } catch (thrown) {
      // The claim expires, and the job is then tried again.
      if (!isTransient(thrown) && !this.#lockLost.aborted) warn(toError(thrown));
    }
  }

  /** An error in the callback must stop neither the worker nor its process. */
  async #reportFailure(error: Error, job: Job<T>): Promise<void> {
    const onFailed: (error: Error, job: Job<T>) => unknown = this.#options.onFailed;
    try {
      await onFailed(error, job);
    } catch (thrown) {
      warn(toError(thrown));
    }
  }

  /**
   * Removes a job, and applies `operations` in the same step. Returns false if the claim has ended.
   */
  #finish(claim: Claim, operations: readonly Operation[]): Promise<boolean> {
    return this.#remove(claim, removeLabel(this.#keys, claim.name, claim.label), operations);
  }

  /** Like `#finish`, but the job keeps its label. `before` still sees the job's keys. */
  async #remove(claim: Claim, before: readonly Operation[], after: readonly Operation[]): Promise<boolean> {
    const { name } = claim;
    const removed = [this.#keys.jobKey(name), this.#keys.takenKey(name), this.#keys.attemptsKey(name)];
    if (!(await this.#commit(claim, [...before, ...removed.map((key) => operation.delete(key)), ...after])))
      return false;
    await this.#runner.forget?.(identityOf(claim));
    return true;
  }

  /** Applies `operations` if the claim still exists; otherwise returns false. */
  async #commit({ name, revision, localLease }: Claim, operations: readonly Operation[]): Promise<boolean> {
    if (!(localLease.remainingMs() > 0)) return false;
    const commit = (): Promise<TransactionResult> =>
      this.#quorate.kv
        .transaction()
        .when(compare.createRevision(this.#keys.takenKey(name), "=", revision))
        .do(...operations)
        .commit({ timeoutMs: Math.max(1, localLease.remainingMs()) });
    const mayRetry = (): boolean => localLease.remainingMs() > 0 && !this.#lockLost.aborted;
    const { succeeded } = await retryWhileDiskFull(this.#tools, commit, mayRetry);
    return succeeded;
  }
}

/**
 * Returns a signal for one job. It aborts when `localLease` has ended, even if the machine slept
 * meanwhile, or when `lost` aborts. `expired` resolves only in the first case.
 */
function limitJob(
  { clock }: RecipeTools,
  localLease: LocalLease,
  lost: AbortSignal,
  id: number,
): { readonly signal: AbortSignal; readonly expired: Promise<void>; interrupt(): void; stop(): void } {
  const controller = new AbortController();
  let cancel = (): void => undefined;
  const expired = new Promise<void>((resolve) => {
    const check = (): void => {
      const leftMs = localLease.remainingMs();
      if (leftMs > 0) cancel = clock.after(leftMs, check);
      else {
        controller.abort(tooLateError(id));
        resolve();
      }
    };
    check();
  });
  const stopForwarding = forwardAbort([lost], controller);
  const stop = (): void => {
    cancel();
    stopForwarding();
  };
  // The worker's own run is interrupted first, which aborts `lost`.
  const interrupt = (): void => controller.abort(lost.reason);
  return { signal: controller.signal, expired, interrupt, stop };
}

function toError(thrown: unknown): Error {
  return thrown instanceof Error ? thrown : new Error(describeThrown(thrown), { cause: thrown });
}

function tooLateError(id: number): QuorateError {
  const message = `job ${id} took too long, or its worker lost the cluster: another worker may take it. Choose a longer visibilityTimeoutMs if that happens often`;
  return new QuorateError("DEADLINE", "not-applied", message, { job: id });
}
