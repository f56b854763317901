/** What an operator sees of queues, and does to their jobs. */
import {
  compare,
  dueDateOf,
  JobKeys,
  jobName,
  type Kv,
  type KvEntry,
  operation,
  QUEUES_PREFIX,
  type RangeOptions,
} from "@quorate/kv";
import type { CallOptions } from "@quorate/machine";
import { dataOfFailure, hasRemovedJob, parseJob, removeJob, removeLabel } from "./stored-job.ts";

export interface QueueCounts {
  readonly name: string;
  /** The jobs that are not done, including those that run. */
  readonly waiting: number;
  readonly failed: number;
  readonly added: number;
}

export interface ListedJob {
  readonly id: number;
  readonly state: "waiting" | "running" | "delayed" | "retrying" | "failed";
  /** The job as JSON. */
  readonly data: string;
  /** Why the last attempt of a failed job has failed; empty for other jobs. */
  readonly error: string;
}

/** Yields the queues that have keys, in the order of these keys. */
export async function* listQueues(kv: Kv, options: CallOptions): AsyncGenerator<QueueCounts> {
  for (let after = ""; ;) {
    const [first] = (await kv.range({ prefix: QUEUES_PREFIX }, { ...options, after, limit: 1, keysOnly: true }))
      .entries;
    if (first === undefined) return;
    const name = first.key.slice(QUEUES_PREFIX.length).split("/")[0]!;
    const keys = new JobKeys(name);
    const [waiting, failed, counter] = await Promise.all([
      kv.count({ prefix: keys.jobsPrefix }, options),
      kv.count({ prefix: keys.failedJobsPrefix }, options),
      kv.get(keys.counter, options),
    ]);
    yield { name, waiting: waiting.count, failed: failed.count, added: Number(counter?.text ?? 0) };
    // Another program may have written any key here.
    after = [first.key, `${QUEUES_PREFIX}${name}/\uffff`].sort()[1]!;
  }
}

/** Yields the failed jobs of a queue, or the others, oldest first. */
export async function* listJobs(
  kv: Kv,
  queue: string,
  failed: boolean,
  options: CallOptions,
): AsyncGenerator<ListedJob> {
  const keys = new JobKeys(queue);
  for await (const entry of scanPresent(kv, failed ? keys.failedJobsPrefix : keys.jobsPrefix, options)) {
    const name = keys.nameOf(entry.key);
    if (failed) {
      const data = (await readFailedData(kv, keys, entry, options)) ?? "";
      const parsed = parseJob(entry);
      const error =
        parsed instanceof Error ? parsed.message : String((parsed.data as { error?: unknown } | null)?.error);
      yield {
        id: Number(name),
        state: "failed",
        data: typeof data === "string" ? data : new TextDecoder().decode(data),
        error,
      };
    } else {
      const state = stateOf((await kv.get(keys.takenKey(name), options))?.text);
      yield { id: Number(name), state, data: entry.text, error: "" };
    }
  }
}

function stateOf(mark: string | undefined): ListedJob["state"] {
  if (mark === undefined) return "waiting";
  if (mark === "delayed" || dueDateOf(mark) !== null) return "delayed";
  return mark === "failed" ? "retrying" : "running";
}

/** Unlike `scan`, reads each page in the present, so it skips the jobs that have ended meanwhile. */
export async function* scanPresent(kv: Kv, prefix: string, options: RangeOptions): AsyncGenerator<KvEntry> {
  for (let after = ""; ;) {
    const page = await kv.range({ prefix }, { ...options, after });
    yield* page.entries;
    if (page.next === "") return;
    after = page.next;
  }
}

async function readFailedData(
  kv: Kv,
  keys: JobKeys,
  record: KvEntry,
  options: CallOptions,
): Promise<string | Uint8Array | undefined> {
  return dataOfFailure(record) ?? (await kv.get(keys.failedDataKey(keys.nameOf(record.key)), options))?.value;
}

/** Puts a record of the failed list back into its queue. Returns "gone" if another process has changed it. */
export async function retryRecord(
  kv: Kv,
  keys: JobKeys,
  record: KvEntry,
  options: CallOptions,
): Promise<"done" | "gone" | "no job"> {
  const { key, modRevision } = record;
  const name = keys.nameOf(key);
  const data = await readFailedData(kv, keys, record, options);
  if (data === undefined) return (await kv.get(key, options))?.modRevision === modRevision ? "no job" : "gone";
  const { succeeded } = await kv
    .transaction()
    .when(compare.modRevision(key, "=", modRevision))
    .do(operation.delete(key), operation.delete(keys.failedDataKey(name)), operation.put(keys.jobKey(name), data))
    .commit(options);
  return succeeded ? "done" : "gone";
}

/** Puts a failed job back into its queue. Returns false if there is no such job. */
export async function retryJob(kv: Kv, queue: string, id: number, options: CallOptions): Promise<boolean> {
  const keys = new JobKeys(queue);
  const record = await kv.get(keys.failedKey(jobName(id)), options);
  return record !== null && (await retryRecord(kv, keys, record, options)) === "done";
}

/** Deletes a job, unless a worker runs it: that worker could still complete it. */
export async function deleteJob(
  kv: Kv,
  queue: string,
  id: number,
  options: CallOptions,
): Promise<"done" | "absent" | "running"> {
  const [keys, name] = [new JobKeys(queue), jobName(id)];
  const label = (await kv.get(keys.labelKey(name), options))?.text;
  const taken = await kv.get(keys.takenKey(name), options);
  if (stateOf(taken?.text) === "running") return "running";
  const { succeeded, results } = await kv
    .transaction()
    .when(compare.modRevision(keys.takenKey(name), "=", taken?.modRevision ?? 0))
    .do(...removeJob(keys, name), ...removeLabel(keys, name, label), operation.delete(keys.takenKey(name)))
    .commit(options);
  if (!succeeded) return deleteJob(kv, queue, id, options);
  return hasRemovedJob(results) ? "done" : "absent";
}
