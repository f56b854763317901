/** What the model of queues records about jobs and workers, and the rules that their attempts must follow. */
import assert from "node:assert/strict";
import type { Caller } from "../harness/run.ts";
import { ATTEMPTS_MAX, RETRY_MS, VISIBILITY_MS } from "./commands.ts";
import { assertInTime } from "../harness/time-bounds.ts";

export interface Job {
  readonly name: string;
  readonly data: { readonly number: number; readonly content: unknown };
  readonly plan: string[];
  readonly attempts: Attempt[];
  /** False if its transaction is meant to fail. */
  readonly isAdded: boolean;
  readonly earliestMs: number;
  /** When it had been added, and was due. */
  readyMs: number;
  id?: number;
  isDeleted?: boolean;
  key?: string;
  /** All jobs of its queue that have its key, including itself. */
  namesakes?: () => readonly Job[];
  /** Whether another call with its key has ended since its `add` began. */
  mayBeCancelled?: boolean;
  /** The end of the first call with its key that began after its `add` had ended. */
  cancelledMs?: number;
  /** Whether `complete` has resolved while its attempt was valid. */
  isCompleted?: boolean;
}

export interface Worker {
  readonly name: string;
  readonly host: Caller;
  readonly concurrency: number;
  readonly visibilityTimeoutMs: number;
  readonly attempts: Attempt[];
  /** What `onFailed` has got. */
  readonly failures: { id: number; attempt: number; message: string }[];
  /** Since when it has been able to take a further job. */
  freeMs: number;
  stoppedMs: number;
  hasEnded: boolean;
}

export interface Attempt {
  readonly job: Job;
  readonly worker: Worker;
  readonly number: number;
  readonly startMs: number;
  /** When its handler or its completion ended, or its signal fired. */
  endMs?: number;
  /** The message of its error; null after a success. */
  failure?: string | null;
}

/** A call that may put failed jobs back. */
export interface Retry {
  readonly name: string;
  endMs: number;
}

/** Without faults, a few requests take no longer than this. It includes the search for due jobs. */
const SOON_MS = 600;
export const TOO_LATE = "took too long";

export const isRunning = ({ endMs }: Attempt): boolean => endMs === undefined;

/** Checks an attempt at its start, before it is recorded. */
export function assertMayStart({ job, worker, number, startMs }: Attempt, retries: readonly Retry[]): void {
  const what = `attempt ${number} of job ${job.data.number} starts at ${startMs}`;
  const last = job.attempts.at(-1);
  assert.ok(job.isAdded && !job.isDeleted && job.name === worker.name, `${what}, but the job is not in this queue`);
  assert.ok(!job.isCompleted, `${what}, after its completion`);
  // One attempt may have had its claim already.
  assert.ok((last?.startMs ?? 0) <= (job.cancelledMs ?? Infinity), `${what}, long after its cancellation`);
  assert.ok(startMs >= job.earliestMs, `${what}, before ${job.earliestMs}`);
  assert.ok(number <= ATTEMPTS_MAX[job.name], what);
  if (last !== undefined && number <= last.number)
    assert.ok(lastRetryMs(job, retries) > last.startMs, `${what}, after attempt ${last.number}`);
  // A process that stalls cannot fire its signals.
  const others = attemptsWithKeyOf(job).filter((each) => isRunning(each) && each.worker.host.client.process.isRunning);
  assert.equal(others.length, 0, `${what}, while another one is valid`);
  assert.ok(worker.attempts.filter(isRunning).length < worker.concurrency, `${what}, in a worker that is full`);
  assert.ok(!worker.hasEnded, `${what}, after the end of its worker`);
}

/** Without faults, an attempt has the next number, and starts as soon as it may. */
export function assertStartsOnTime({ job, worker, number, startMs }: Attempt, retries: readonly Retry[]): void {
  const what = `attempt ${number} of job ${job.data.number} starts at ${startMs}`;
  const last = job.attempts.at(-1);
  assert.equal(number, ((last?.number ?? 0) % ATTEMPTS_MAX[job.name]) + 1, what);
  assert.notEqual(last?.failure, null, `${what}, after a success`);
  assert.ok(startMs < worker.stoppedMs + SOON_MS / 3, `${what}, in a worker that was stopped`);
  assert.ok(startMs < (job.cancelledMs ?? Infinity) + SOON_MS / 10, `${what}, after its cancellation`);
  let readyMs = last === undefined ? job.readyMs : lastRetryMs(job, retries);
  if (number > 1) {
    readyMs = last!.endMs! + RETRY_MS * 2 ** (last!.number - 1);
    // An attempt that has lost its claim cannot record a pause.
    if (last!.failure !== TOO_LATE) assert.ok(startMs >= readyMs - 2, `${what}, before ${readyMs}`);
  }
  for (const earlier of attemptsWithKeyOf(job)) readyMs = Math.max(readyMs, earlier.endMs!);
  assertInTime(startMs < Math.max(readyMs, worker.freeMs) + SOON_MS, `${what}, though it could at ${readyMs}`);
}

/** Without faults, only the time limit ends an attempt early, and `onFailed` hears of each failure once. */
export function assertReported({ attempts, failures }: Worker): void {
  for (const { job, number, startMs, endMs, failure } of attempts) {
    const tookMs = endMs! - startMs;
    if (failure === TOO_LATE)
      assert.ok(tookMs > 0.8 * VISIBILITY_MS && tookMs <= VISIBILITY_MS, `ends after ${tookMs}`);
    const same = attempts.filter((each) => each.job === job && each.number === number && each.failure !== null);
    const reports = failures.filter(({ id, attempt }) => id === job.id && attempt === number);
    assert.equal(reports.length, same.length, `the failures of attempt ${number} of job ${job.data.number}`);
    for (const [index, { message }] of reports.entries()) assert.ok(message.includes(same[index]!.failure!), message);
  }
}

function attemptsWithKeyOf(job: Job): Attempt[] {
  return (job.namesakes?.() ?? [job]).flatMap(({ attempts }) => attempts);
}

function lastRetryMs({ name }: Job, retries: readonly Retry[]): number {
  return Math.max(...retries.filter((retry) => retry.name === name).map(({ endMs }) => endMs));
}
