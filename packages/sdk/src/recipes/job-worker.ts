import { describeThrown, forwardAbort, Knob, onAbort, QuorateError, waitBriefly, warn } from "@quorate/base";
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
import type { JobKeys } from "./job-keys.ts";
import { operationsIn, parseJob, storeFailure } from "./stored-job.ts";
import { type RecipeTools, toolsOf } from "./tools.ts";

/** What a worker does with its jobs. `identity` names one job for good; its number repeats after a restore. */
export interface JobRunner<T> {
  /** Returns what a `JobHandler` may. */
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

const EXPIRED = Symbol("expired");

/** Longest pause between two attempts, in milliseconds. */
const RETRY_MS_MAX = 3_600_000;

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
  readonly #running = new Set<Promise<void>>();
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
          await pauseAfter(error, stop, true, this.#tools);
        }
      }
    } finally {
      stopForwarding();
      await Promise.all(this.#running);
    }
  }

  /** Starts jobs until `stop` aborts. */
  async #startJobs(stop: AbortSignal): Promise<void> {
    this.#tried.clear();
    let dueJobs: DueJobs | null = null;
    const queue = await this.#quorate.kv.follow(this.#keys.watchedRange, {
      signal: stop,
      onChange: () => {
        this.#tried.clear();
        dueJobs?.noteChange();
        this.#wake();
      },
    });
    dueJobs = new DueJobs(this.#quorate, this.#keys, queue);
    onAbort(queue.ended, () => this.#wake());
    try {
      while (!queue.ended.aborted && !stop.aborted) {
        const key = this.#running.size < this.#options.concurrency ? this.#chooseJob(queue) : null;
        // There must be no `await` between `#chooseJob` and the assignment to `#wake`. Otherwise,
        // the worker could miss a change of the queue, and continue to wait.
        if (key === null) await new Promise<void>((resolve) => (this.#wake = resolve));
        else await this.#claim(key, queue);
      }
    } finally {
      dueJobs.close();
      await queue.close();
    }
  }

  /** Returns the key of a job to start; null if there is none. */
  #chooseJob(queue: FollowedMap): string | null {
    const free: string[] = [];
    for (const key of queue.keys()) {
      if (free.length === this.#candidateCount) break;
      if (!key.startsWith(this.#keys.jobsPrefix) || this.#tried.has(key)) continue;
      if (!queue.has(this.#keys.takenKey(this.#keys.nameOf(key)))) free.push(key);
    }
    return free[Math.floor(this.#tools.random() * free.length)] ?? null;
  }

  /** Takes a job and starts it, unless another worker has taken it. */
  async #claim(key: string, queue: FollowedMap): Promise<void> {
    const name = this.#keys.nameOf(key);
    const entry = queue.get(key)!;
    const takenKey = this.#keys.takenKey(name);
    const { visibilityTimeoutMs: ttlMs } = this.#options;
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
      .do(operation.put(takenKey, "", { ephemeral: true, ttlMs }), operation.increment(this.#keys.attemptsKey(name)))
      .commit();
    const { succeeded, results, revision } = await this.#waitBriefly(claiming, Number(name));
    // If another worker was faster, choose among more jobs next time, so that the workers stop
    // competing for the same job.
    this.#candidateCount = succeeded
      ? Math.ceil(this.#candidateCount / 2)
      : Math.min(this.#candidateCount * 2, CANDIDATES_MAX.value);
    if (!succeeded) return;
    const attemptsResult = results[1]!;
    const attempt = attemptsResult.kind === "increment" ? attemptsResult.value : 1;
    const runningJob = this.#process({
      entry,
      name,
      attempt,
      revision,
      localLease: new LocalLease(clock, sent, ttlMs),
    });
    this.#running.add(runningJob);
    void runningJob.finally(() => {
      this.#running.delete(runningJob);
      this.#wake();
    });
  }

  /** Processes a job, and records how it ended. Never rejects. */
  async #process(claim: Claim): Promise<void> {
    const { entry, name, attempt, localLease } = claim;
    const parsed = parseJob(entry);
    const job: Job<T> = { id: Number(name), data: (parsed instanceof Error ? undefined : parsed.data) as T, attempt };
    const limit = limitJob(this.#tools, localLease, this.#lockLost, job.id);
    // Do not start the job if the signal has already aborted, for example because the reply to the
    // claim came late. Another worker may have the job by now.
    if (limit.signal.aborted) return limit.stop();
    try {
      if (parsed instanceof Error) throw parsed;
      if (attempt > this.#options.attemptsMax) throw new Error("its workers died or took too long");
      const returned = await Promise.race([this.#runner.run(job, limit.signal, identityOf(claim)), limit.expired]);
      if (returned === EXPIRED) throw tooLateError(job.id);
      if (!(await this.#waitBriefly(this.#finish(claim, operationsIn(returned)), job.id))) throw tooLateError(job.id);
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
    } finally {
      limit.stop();
    }
  }

  #waitBriefly<R>(request: Promise<R>, id: number): Promise<R> {
    return waitBriefly(this.#tools.clock, this.#options.signal, request, () => {
      throw new StoppedError(id);
    });
  }

  async #recordFailure(claim: Claim, error: Error, isFinal: boolean): Promise<void> {
    const ttlMs = Math.min(this.#options.retryMs * 2 ** (claim.attempt - 1), RETRY_MS_MAX);
    try {
      if (isFinal) {
        const hasFailed = (await this.#runner.giveUp?.(identityOf(claim))) ?? true;
        await this.#finish(claim, hasFailed ? storeFailure(this.#keys, claim.entry, error) : []);
      } else await this.#commit(claim, [operation.put(this.#keys.takenKey(claim.name), "failed", { ttlMs })]);
    } catch (thrown) {
      // The claim expires, and the job is then tried again.
      if (!isTransient(thrown)) warn(toError(thrown));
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
  async #finish(claim: Claim, operations: readonly Operation[]): Promise<boolean> {
    const { name } = claim;
    const removed = [this.#keys.jobKey(name), this.#keys.takenKey(name), this.#keys.attemptsKey(name)];
    if (!(await this.#commit(claim, [...removed.map((key) => operation.delete(key)), ...operations]))) return false;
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
): { readonly signal: AbortSignal; readonly expired: Promise<typeof EXPIRED>; stop(): void } {
  const controller = new AbortController();
  let cancel = (): void => undefined;
  const expired = new Promise<typeof EXPIRED>((resolve) => {
    const check = (): void => {
      const leftMs = localLease.remainingMs();
      if (leftMs > 0) cancel = clock.after(leftMs, check);
      else {
        controller.abort(tooLateError(id));
        resolve(EXPIRED);
      }
    };
    check();
  });
  const stopForwarding = forwardAbort([lost], controller);
  const stop = (): void => {
    cancel();
    stopForwarding();
  };
  return { signal: controller.signal, expired, stop };
}

function toError(thrown: unknown): Error {
  return thrown instanceof Error ? thrown : new Error(describeThrown(thrown), { cause: thrown });
}

function tooLateError(id: number): QuorateError {
  const message = `job ${id} took too long, or its worker lost the cluster: another worker may take it. Choose a longer visibilityTimeoutMs if that happens often`;
  return new QuorateError("DEADLINE", "not-applied", message, { job: id });
}
