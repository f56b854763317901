import {
  backoffMs,
  describeThrown,
  errorAfterWorkBegan,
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
  type JobKeys,
  type KvChange,
  type KvEntry,
  type Operation,
  operation,
  type TransactionResult,
} from "@quorate/kv";
import type { HeldLock } from "@quorate/lock";
import { LocalLease } from "@quorate/machine";
import type { Quorate } from "../connection.ts";
import { isTransient, pauseAfter, retryWhileDiskFull } from "./holding.ts";
import type { Job, WorkOptions } from "./job.ts";
import { gateOf, type JobGate, type Turn } from "./job-gate.ts";
import type { Candidate, JobFacts } from "./job-index.ts";
import { JobLookout } from "./job-lookout.ts";
import { QueueWatch } from "./queue-watch.ts";
import { operationsIn, parseJob, removeLabel, storeFailure } from "./stored-job.ts";
import { type RecipeTools, toolsOf } from "./tools.ts";

/** What a runner returns if the cluster already knows that the job is done. */
export const COMMITTED: unique symbol = Symbol("committed");

/** What a worker does with its jobs. `identity` names one job for good; its number repeats after a restore. */
export interface JobRunner<T> {
  /** Called before each attempt but the first. Returns whether an earlier one has succeeded. */
  isDone?(identity: string, signal: AbortSignal): Promise<boolean>;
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
  /** Whether the claim has deleted the job's `reportedKey`. */
  readonly wasReported: boolean;
  /** Revision in which the claim was created. Each claim on a job has a different one. */
  readonly revision: number;
  /** How long this worker may rely on the claim. */
  readonly localLease: LocalLease;
}

function identityOf({ entry, name }: Claim): string {
  return `${entry.createRevision}/${name}`;
}

/** Among the keys that a worker watches, only claims have a session. */
function isClaim(change: KvChange): boolean {
  return change.kind === "put" && change.entry.session !== 0;
}

class StoppedError extends QuorateError {
  constructor(id: number) {
    const message = `the worker was stopped before the cluster had answered about job ${id}, which may run again`;
    super("ABORTED", message, { outcome: "unknown", detail: { job: id } });
  }
}

/** Longest pause between two attempts, in milliseconds. */
const RETRY_MS_MAX = 3_600_000;

/**
 * From this attempt on, or in its last, a job runs alone if its previous worker has died. An earlier start would make
 * all the jobs of a worker run one by one after any single crash.
 */
const ALONE_SINCE_ATTEMPT = 3;

/** If workers compete for the oldest job, each chooses at random among up to this many jobs. */
const CANDIDATES_MAX = new Knob("queues.candidatesMax", 64);
/** With the job that it has chosen, a worker reads this many of the oldest, so that a backlog does not cost a round trip for each job. */
const READ_AHEAD = new Knob("queues.readAhead", 16);

/**
 * Processes the jobs of a queue while one session lives. It watches the keys of the queue, unless its `JobLookout` finds
 * that enough other workers do.
 *
 * To take a job, a worker creates a key, the claim. The cluster deletes this key when the
 * visibility timeout is over or the worker's session ends. Every later change of the job has the
 * condition that the claim still exists. So a worker that was too slow changes nothing.
 *
 * The claim on a job with a label has a second key, `runningKey`, which begins and ends with the first. It keeps the
 * next job with that label waiting.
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
  readonly #lookout: JobLookout;
  /** By the name of the job. The watch may still show these as free. */
  readonly #running = new Map<string, Promise<void>>();
  /** Jobs that this worker tried to take since the last change of the queue. */
  readonly #tried = new Set<string>();
  /** The job whose read or claim is on its way. */
  #claimingName: string | null = null;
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
    this.#lookout = new JobLookout(quorate, keys);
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
          if ((await this.#startJobs(stop)) === "surplus") await this.#lookout.sleep(stop);
        } catch (error) {
          this.#lookout.leaveSeat();
          await pauseAfter(error, stop, this.#tools);
        }
      }
    } finally {
      stopForwarding();
      this.#lookout.leaveSeat();
      await Promise.all(this.#running.values());
    }
  }

  /** Starts jobs until `stop` aborts, the watch ends, or this worker may sleep. */
  async #startJobs(stop: AbortSignal): Promise<"surplus" | "ended"> {
    this.#tried.clear();
    const [queue, lookout] = [new QueueWatch(this.#quorate, this.#keys, stop), this.#lookout];
    const noteQueue = (): void => lookout.noteQueue(queue.startCost, () => this.#readyJobs(queue, 1).length > 0);
    onAbort(queue.ended, () => this.#wake());
    try {
      await queue.start((changes) => {
        this.#tried.clear();
        if (this.#hasCapacity && changes.some(isClaim)) lookout.noteChance();
        noteQueue();
        this.#wake();
      });
      noteQueue();
      // In a burst, each worker wakes the next one without delay.
      const enough = this.#options.concurrency - this.#running.size + 1;
      if (this.#readyJobs(queue, enough).length === enough) lookout.leaveSeat();
      while (!queue.ended.aborted) {
        const job = this.#hasCapacity ? this.#chooseJob(queue) : null;
        if (job?.facts === null) await this.#read(job, queue);
        else if (job !== null) {
          if ((await this.#start(job, queue, false)) === "suspect") await this.#start(job, queue, true);
        } else if (this.#hasCapacity && lookout.isSurplus) {
          if (!(await lookout.mustWatch(stop))) return "surplus";
          noteQueue();
        } else {
          // There must be no `await` between `#chooseJob` and the assignment to `#wake`. Otherwise,
          // the worker could miss a change of the queue, and continue to wait.
          await new Promise<void>((resolve) => (this.#wake = resolve));
        }
      }
      return "ended";
    } finally {
      await queue.close();
    }
  }

  get #hasCapacity(): boolean {
    return this.#running.size < this.#options.concurrency;
  }

  #chooseJob(queue: QueueWatch): Candidate | null {
    const ready = this.#readyJobs(queue, this.#candidateCount);
    return ready[Math.floor(this.#tools.random() * ready.length)] ?? null;
  }

  /** Returns the oldest jobs that this worker could try to claim. */
  #readyJobs({ index }: QueueWatch, countMax: number): readonly Candidate[] {
    const ready: Candidate[] = [];
    for (const job of index.candidates()) {
      if (ready.length === countMax) break;
      const { name } = job;
      if (!this.#tried.has(name) && !this.#running.has(name) && name !== this.#claimingName) ready.push(job);
    }
    return ready;
  }

  /** Reads `job`, and the others among which the worker is about to choose. */
  async #read(job: Candidate, queue: QueueWatch): Promise<void> {
    this.#claimingName = job.name;
    try {
      const next = this.#readyJobs(queue, this.#candidateCount + READ_AHEAD.value);
      await queue.read([job, ...next.filter(({ facts }) => facts === null)]);
    } finally {
      this.#claimingName = null;
    }
  }

  /** Takes a job whose facts are known, and starts it once the gate admits it, unless another worker is faster. */
  async #start(job: Candidate, queue: QueueWatch, isAlone: boolean): Promise<"suspect" | null> {
    const [{ name }, facts] = [job, job.facts!];
    const isWanted = (): boolean => !queue.ended.aborted && queue.index.has(job);
    const turn: Turn = { isAlone, wake: () => this.#wake() };
    let claim: Claim | "suspect" | null = null;
    this.#gate.enter(turn);
    try {
      while (isWanted() && !this.#gate.admits(turn)) await new Promise<void>((resolve) => (this.#wake = resolve));
      this.#claimingName = name;
      if (isWanted()) claim = await this.#claim(name, facts, isAlone);
    } finally {
      this.#claimingName = null;
      if (claim === null || claim === "suspect") this.#gate.leave(turn);
    }
    if (claim === null && !facts.wasRead) {
      // The claim may have failed for a label that the watch has not shown.
      job.facts = null;
      this.#tried.delete(name);
    }
    if (claim === null || claim === "suspect") return claim;
    const runningJob = this.#process(claim);
    this.#running.set(name, runningJob);
    void runningJob.finally(() => {
      this.#running.delete(name);
      this.#gate.leave(turn);
      this.#wake();
    });
    return null;
  }

  /** Returns null if another worker was faster. A suspect may have killed its last worker, and is only taken `isAlone`. */
  async #claim(name: string, facts: JobFacts, isAlone: boolean): Promise<Claim | "suspect" | null> {
    const { entry, label, isReported: wasReported } = facts;
    const [attemptsKey, reportedKey] = [this.#keys.attemptsKey(name), this.#keys.reportedKey(name)];
    const claimKeys = [this.#keys.takenKey(name), ...this.#runningKeys(label)];
    const { visibilityTimeoutMs: ttlMs, attemptsMax } = this.#options;
    const isCleared = isAlone || attemptsMax === 1 || wasReported;
    // The version of this key is the number of attempts so far.
    const isEarly = compare.version(attemptsKey, "<", Math.min(ALONE_SINCE_ATTEMPT, attemptsMax) - 1);
    const take = [
      operation.increment(attemptsKey),
      ...claimKeys.map((each) => operation.put(each, "", { ephemeral: true, ttlMs })),
      operation.delete(reportedKey),
    ];
    this.#tried.add(name);
    const { clock } = await this.#quorate.client.session({ signal: this.#options.signal });
    const [sent, sentMs] = [clock.read(), this.#tools.clock.nowMs()];
    const claiming = this.#quorate.kv
      .transaction()
      .when(
        compare.modRevision(entry.key, "=", entry.modRevision),
        ...(label === undefined ? [compare.absent(this.#keys.labelKey(name))] : []),
        ...claimKeys.map((each) => compare.absent(each)),
        // The claim must belong to the same session as the lock of this worker. Otherwise the claim
        // could end before `#lockLost` aborts.
        compare.lockHeld(this.#held.names[0]!, this.#held.token),
      )
      .do(operation.transaction(isCleared ? [] : [isEarly], take))
      .commit()
      .then(({ succeeded, results, revision }): Claim | "suspect" | null => {
        if (!succeeded) return null;
        const [counted] = results[0]?.kind === "transaction" ? results[0].results : [];
        if (counted?.kind !== "increment") return "suspect";
        const localLease = new LocalLease(clock, sent, ttlMs);
        return { entry, name, label, attempt: counted.value, wasReported, revision, localLease };
      });
    const claim = await waitBriefly(this.#tools.clock, this.#options.signal, claiming, () => {
      // The worker has stopped, so nobody needs the error. But the claim may still succeed.
      claiming.then(
        (late) => (late === null || late === "suspect" ? undefined : this.#handBack(late)),
        () => undefined,
      );
      return null;
    });
    this.#lookout.noteClaim(claim !== null, this.#tools.clock.nowMs() - sentMs);
    // If another worker was faster, choose among more jobs next time, so that the workers stop
    // competing for the same job.
    this.#candidateCount =
      claim === null ? Math.min(this.#candidateCount * 2, CANDIDATES_MAX.value) : Math.ceil(this.#candidateCount / 2);
    return claim;
  }

  /** Processes a job, and records how it ended. Never rejects. */
  async #process(claim: Claim): Promise<void> {
    const { entry, name, attempt, localLease } = claim;
    const parsed = parseJob(entry);
    const job: Job<T> = { id: Number(name), data: (parsed instanceof Error ? undefined : parsed.data) as T, attempt };
    const limit = limitJob(this.#tools, localLease, this.#lockLost, job.id);
    let hasBegun = false;
    const work = async (): Promise<unknown> => {
      const identity = identityOf(claim);
      if (attempt > 1 && this.#runner.isDone && (await this.#runner.isDone(identity, limit.signal))) return COMMITTED;
      limit.signal.throwIfAborted();
      hasBegun = true;
      return this.#runner.run(job, limit.signal, identity);
    };
    try {
      // The reply to the claim may have come so late that another worker has the job by now.
      limit.signal.throwIfAborted();
      if (parsed instanceof Error) throw parsed;
      if (attempt > this.#options.attemptsMax) throw new Error("its workers died or took too long");
      await leasedRunsOf(this.#quorate.client).run(limit, {
        work: () => Promise.race([work(), limit.expired]),
        isCommitted: (returned) => returned === COMMITTED,
        record: async (returned) => {
          if (!(await this.#waitBriefly(this.#finish(claim, operationsIn(returned)), job.id)))
            throw tooLateError(job.id);
        },
      });
    } catch (thrown) {
      if (!hasBegun && limit.signal.aborted) return await this.#awaitBriefly(this.#handBack(claim));
      const error = toError(thrown);
      const isFinal = parsed instanceof Error || attempt >= this.#options.attemptsMax;
      // Without an answer, the claim expires, and the job is then tried again.
      if (!(error instanceof StoppedError)) await this.#awaitBriefly(this.#recordFailure(claim, error, isFinal));
      void this.#reportFailure(hasBegun ? toError(errorAfterWorkBegan(error)) : error, job);
      if (hasClass(error, "full")) await this.#awaitSpace();
    } finally {
      limit.stop();
    }
  }

  /** Undoes a claim whose handler has not begun, so that the job keeps the attempt. Never rejects. */
  async #handBack({ name, label, attempt, wasReported, revision }: Claim): Promise<void> {
    const [attemptsKey, takenKey] = [this.#keys.attemptsKey(name), this.#keys.takenKey(name)];
    // `#claim` reads the first attempts from the version of the key, which only a deletion can lower.
    const uncount = [operation.delete(attemptsKey)];
    const earlyCount = Math.min(attempt - 1, ALONE_SINCE_ATTEMPT);
    for (let count = 0; count < earlyCount; count++)
      uncount.push(operation.increment(attemptsKey, count === 0 ? attempt - earlyCount : 1));
    if (wasReported) uncount.push(this.#report(name));
    const release = [takenKey, ...this.#runningKeys(label)].map((key) => operation.delete(key));
    try {
      await this.#quorate.kv
        .transaction()
        .do(
          // This holds even after the claim has ended, unless the job was claimed again or cancelled.
          operation.transaction([compare.modRevision(attemptsKey, "=", revision)], uncount),
          operation.transaction([compare.createRevision(takenKey, "=", revision)], release),
        )
        .commit();
    } catch (thrown) {
      // The claim expires, and the job is then tried again.
      if (!isTransient(thrown) && !this.#lockLost.aborted) warn(toError(thrown));
    }
  }

  #runningKeys(label: string | undefined): readonly string[] {
    return label === undefined ? [] : [this.#keys.runningKey(label)];
  }

  #report(name: string): Operation {
    return operation.put(this.#keys.reportedKey(name), "");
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

  /** Like `#waitBriefly`, but the request then goes on in the background. */
  #awaitBriefly(request: Promise<void>): Promise<void> {
    return waitBriefly(this.#tools.clock, this.#options.signal, request, () => undefined);
  }

  async #recordFailure(claim: Claim, error: Error, isFinal: boolean): Promise<void> {
    const ttlMs = backoffMs(this.#options.retryMs, claim.attempt - 1, RETRY_MS_MAX);
    const [keys, { name, attempt, localLease }] = [this.#keys, claim];
    // The count of attempts is gone if the job was cancelled meanwhile.
    const isCurrent = [compare.value(keys.attemptsKey(name), "=", String(attempt))];
    const report = this.#report(name);
    try {
      if (isFinal) {
        const hasFailed = (await this.#runner.giveUp?.(identityOf(claim))) ?? true;
        const failure = operation.transaction(isCurrent, storeFailure(keys, claim.entry, error));
        if (await (hasFailed ? this.#remove(claim, [failure], []) : this.#finish(claim, []))) return;
      } else {
        const release = operation.delete(keys.takenKey(name));
        // If the worker was interrupted, as in a deploy, the job is not at fault, and needs no backoff.
        const pause = this.#lockLost.aborted ? release : operation.put(keys.takenKey(name), "failed", { ttlMs });
        const retry = operation.transaction(isCurrent, [pause, report], [release]);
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

  /** Applies `operations`, which must end the claim, if the claim still exists; otherwise returns false. */
  async #commit({ name, label, revision, localLease }: Claim, operations: readonly Operation[]): Promise<boolean> {
    if (!(localLease.remainingMs() > 0)) return false;
    const commit = (): Promise<TransactionResult> =>
      this.#quorate.kv
        .transaction()
        .when(compare.createRevision(this.#keys.takenKey(name), "=", revision))
        .do(...this.#runningKeys(label).map((key) => operation.delete(key)), ...operations)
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
  return new QuorateError("DEADLINE", message, { outcome: "not-applied", detail: { job: id } });
}
