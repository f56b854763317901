import { FLAG_COUNT_ONLY, FLAG_KEYS_ONLY, type KeyRange, KV_NAME, kvMachine, type RangeDone } from "@quorate/kv";
import { dueDateOf, hasMissedTime, JobKeys, jobName, NAME_RULE, QUEUES_PREFIX, RUNS_PREFIX } from "@quorate/sdk";

export interface QueueLoad {
  readonly name: string;
  readonly waiting: number;
  readonly late: number;
  readonly failed: number;
}

export interface JobCounts {
  readonly queues: readonly QueueLoad[];
  /** By the name of its lock, whether a schedule has missed a time. */
  readonly schedules: ReadonlyMap<string, boolean>;
}

/** Sends a query to a machine of the main group. */
export type Ask = (machine: string, query: Uint8Array) => Promise<Uint8Array>;

const LATE_MS = 60_000;
/** Each queue and schedule is a time series, and costs reads of its own. */
const NAMES_MAX = 1_000;
/** Keeps each read short, because the node does nothing else meanwhile. */
const KEYS_PER_READ = 1_000;

const { codecs } = kvMachine();
const utf8 = new TextDecoder();

/** Counts jobs without reading their data. They have no date, so their age follows from the numbers of earlier counts. */
export class JobCounter {
  /** The number of each queue's last job at recent counts, oldest first. */
  #history: { readonly dateMs: number; readonly lastIds: ReadonlyMap<string, number> }[] = [];

  async count(ask: Ask, dateMs: number): Promise<JobCounts> {
    const lateMs = dateMs - LATE_MS;
    const isOld = (place: number): boolean => (this.#history[place]?.dateMs ?? Infinity) <= lateMs;
    while (isOld(1)) this.#history.shift();
    const oldIds = isOld(0) ? this.#history[0]!.lastIds : null;
    const [queues, lastIds] = [[] as QueueLoad[], new Map<string, number>()];
    for await (const name of queueNames(ask)) {
      const keys = new JobKeys(name);
      const [counter] = (await read(ask, { kind: "key", from: keys.counter, end: "" })).entries;
      lastIds.set(name, Number(textOf(counter?.[1])) || 0);
      queues.push({ name, ...(await countQueue(ask, keys, oldIds?.get(name) ?? 0, lateMs)) });
      if (queues.length === NAMES_MAX) break;
    }
    if (Math.abs(dateMs - (this.#history.at(-1)?.dateMs ?? 0)) >= 1_000) this.#history.push({ dateMs, lastIds });
    return { queues, schedules: await readSchedules(ask, lateMs) };
  }
}

async function* queueNames(ask: Ask): AsyncGenerator<string> {
  // Another program may have written any key here, so a name can come up twice.
  const seen = new Set<string>();
  for (let after = ""; ;) {
    const [key] = (await read(ask, prefix(QUEUES_PREFIX), after, FLAG_KEYS_ONLY, 1)).entries[0] ?? [];
    if (key === undefined) return;
    const name = key.slice(QUEUES_PREFIX.length).split("/")[0]!;
    after = key;
    if (key === QUEUES_PREFIX + name || NAME_RULE(name) !== "" || seen.has(name)) continue;
    seen.add(name);
    yield name;
    after = [key, `${QUEUES_PREFIX}${name}/\uffff`].sort()[1]!;
  }
}

/** @param oldId - the jobs up to this number were added before `lateMs`. */
async function countQueue(ask: Ask, keys: JobKeys, oldId: number, lateMs: number): Promise<Omit<QueueLoad, "name">> {
  const firstNew = jobName(oldId + 1);
  let late = await count(ask, { kind: "span", from: keys.jobsPrefix, end: keys.jobKey(firstNew) });
  for await (const { entries } of pages(ask, prefix(keys.takenKey("")), 0))
    for (const [key, mark] of entries) {
      if (keys.nameOf(key) < firstNew) late -= 1;
      // Only a worker deletes the mark of a job that is due.
      if ((dueDateOf(textOf(mark)) ?? Infinity) <= lateMs) late += 1;
    }
  const waiting = await count(ask, prefix(keys.jobsPrefix));
  // The reads are no snapshot.
  return {
    waiting,
    late: Math.max(0, Math.min(late, waiting)),
    failed: await count(ask, prefix(keys.failedJobsPrefix)),
  };
}

async function readSchedules(ask: Ask, lateMs: number): Promise<JobCounts["schedules"]> {
  const schedules = new Map<string, boolean>();
  // To evaluate a calendar takes far longer than to read a key.
  for await (const { entries } of pages(ask, prefix(RUNS_PREFIX), 0, 20))
    for (const [key, record] of entries) {
      const hasMissed = hasMissedTime(textOf(record), lateMs);
      if (hasMissed !== null) schedules.set(key.slice(RUNS_PREFIX.length), hasMissed);
      if (schedules.size === NAMES_MAX) return schedules;
    }
  return schedules;
}

async function count(ask: Ask, range: KeyRange): Promise<number> {
  let sum = 0;
  for await (const page of pages(ask, range, FLAG_COUNT_ONLY, 10 * KEYS_PER_READ)) sum += page.count;
  return sum;
}

async function* pages(ask: Ask, range: KeyRange, flags: number, limit = KEYS_PER_READ): AsyncGenerator<RangeDone> {
  let after = "";
  do {
    const page = await read(ask, range, after, flags, limit);
    yield page;
    after = page.next;
  } while (after !== "");
}

async function read(ask: Ask, range: KeyRange, after = "", flags = 0, limit = 1): Promise<RangeDone> {
  const query = codecs.query.encode({ kind: "range", range, after, limit, flags, atRevision: 0 });
  const answer = codecs.answer.decode(await ask(KV_NAME, query));
  return answer.kind === "range" ? answer : { kind: "range", entries: [], count: 0, next: "" };
}

function prefix(from: string): KeyRange {
  return { kind: "prefix", from, end: "" };
}

function textOf(value: Uint8Array | null | undefined): string {
  return utf8.decode(value ?? undefined);
}
