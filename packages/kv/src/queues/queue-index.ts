/**
 * Finds the free jobs and the earliest due marks of a queue, without passing the jobs that wait.
 *
 * Clients of every release, and effects, write the keys of a queue. So the index is derived from these keys. It belongs to
 * one replica, and is in no snapshot.
 *
 * 1. The first queries about a queue build its index, a slice each. Until it is complete, they get an empty page with a cursor.
 * 2. Each change of the queue's keys updates the index, also while it is being built.
 * 3. The index of a small queue is dropped after each query, so that writes to it cost nothing here.
 */
import { compareKeys, createSortedMap, DueKeys, Knob, type SortedMap } from "@quorate/base";
import { must, mustIndexExactly } from "@quorate/machine";
import { FLAG_KEYS_ONLY, type QueueQuery, type RangeDone } from "../machine/command.ts";
import type { KeyState } from "../machine/key-state.ts";
import type { KvLimits } from "../machine/limits.ts";
import { collectPage, entriesIn, toBounds } from "../machine/range.ts";
import type { Store } from "../machine/store.ts";
import { dueDateIn, JobKeys, QUEUES_PREFIX } from "./job-keys.ts";

const KEYS_PER_SLICE = new Knob("queues.keysPerSlice", 4_000);
const KEPT_KEYS_MIN = new Knob("queues.keptKeysMin", 64);

export class QueueIndexes {
  readonly #store: Store;
  readonly #limits: KvLimits;
  readonly #byQueue = new Map<string, QueueIndex>();

  constructor(store: Store, limits: KvLimits) {
    this.#store = store;
    this.#limits = limits;
  }

  answer({ queue, list, after, limit }: QueueQuery): RangeDone {
    const index = this.#byQueue.get(queue) ?? new QueueIndex(this.#store, new JobKeys(queue));
    const isComplete = index.buildSlice();
    if (!isComplete || index.builtCount >= KEPT_KEYS_MIN.value) this.#byQueue.set(queue, index);
    if (!isComplete) return { kind: "range", entries: [], count: 0, next: after || QUEUES_PREFIX };
    if (list === "free") return collectPage(index.freeJobs(after), limit, FLAG_KEYS_ONLY, this.#limits);
    return collectPage(index.marks(), limit, 0, this.#limits);
  }

  /** Must be called with the changes of each step. */
  noteChanges(states: readonly KeyState[]): void {
    if (this.#byQueue.size === 0) return;
    for (const { key, version } of states) {
      if (!key.startsWith(QUEUES_PREFIX)) continue;
      const queue = key.slice(QUEUES_PREFIX.length, key.indexOf("/", QUEUES_PREFIX.length));
      const index = this.#byQueue.get(queue);
      index?.update(key);
      if (version === 0 && index?.hasNoJobs() === true) this.#byQueue.delete(queue);
    }
  }

  assertInvariants(): void {
    for (const index of this.#byQueue.values()) index.assertInvariants();
  }
}

class QueueIndex {
  /** How many keys the slices have read. */
  builtCount = 0;
  readonly #store: Store;
  readonly #keys: JobKeys;
  readonly #takenPrefix: string;
  /** The keys of the jobs that have no `takenKey`. */
  readonly #free: SortedMap<string, true> = createSortedMap(compareKeys);
  readonly #marks = new DueKeys();
  readonly #datesByMark = new Map<string, number>();
  /** The last key that a slice has read; null once the index is complete. */
  #builtTo: string | null = "";

  constructor(store: Store, keys: JobKeys) {
    this.#store = store;
    this.#keys = keys;
    this.#takenPrefix = keys.takenKey("");
  }

  /** Returns whether the index is complete. */
  buildSlice(): boolean {
    if (this.#builtTo === null) return true;
    const endCount = this.builtCount + KEYS_PER_SLICE.value;
    // Failed jobs keep their labels. With those, an index that is dropped whenever its queue is empty might never be complete.
    for (const prefix of [this.#keys.jobsPrefix, this.#takenPrefix])
      for (const { key } of this.#statesUnder(prefix, this.#builtTo)) {
        if (this.builtCount >= endCount) return false;
        this.update(key);
        this.builtCount += 1;
        this.#builtTo = key;
      }
    this.#builtTo = null;
    return true;
  }

  update(key: string): void {
    const isTakenKey = key.startsWith(this.#takenPrefix);
    if (!isTakenKey && !key.startsWith(this.#keys.jobsPrefix)) return;
    const name = this.#keys.nameOf(key);
    const [jobKey, taken] = [this.#keys.jobKey(name), this.#store.get(this.#keys.takenKey(name))];
    const job = taken === null ? this.#store.get(jobKey) : null;
    if (job === null) this.#free.delete(jobKey);
    else this.#free.set(job.key, true);
    if (isTakenKey) this.#setMark(key, taken === null ? null : dueDateIn(taken.value));
  }

  hasNoJobs(): boolean {
    if (this.#free.size > 0) return false;
    return this.#statesUnder(this.#keys.jobsPrefix, "").next().done === true;
  }

  *freeJobs(after: string): Generator<KeyState> {
    for (const [key] of entriesIn(this.#free, { from: "", end: "" }, after, false)) yield this.#store.get(key)!;
  }

  *marks(): Generator<KeyState> {
    for (const [, key] of this.#marks.from(-Infinity)) yield this.#store.get(key)!;
  }

  assertInvariants(): void {
    mustIndexExactly("the index of due marks", this.#marks.from(-Infinity), this.#datesByMark);
    if (this.#builtTo !== null) return;
    const [store, keys] = [this.#store, this.#keys];
    let [freeCount, markCount] = [0, 0];
    for (const { key, value } of store.listLoaded()) {
      if (key.startsWith(keys.jobsPrefix) && store.peek(keys.takenKey(keys.nameOf(key))) === null) {
        must(this.#free.get(key) === true, "the index of a queue has each free job", key);
        freeCount += 1;
      }
      const dateMs = key.startsWith(this.#takenPrefix) ? dueDateIn(value) : null;
      if (dateMs === null) continue;
      must(this.#datesByMark.get(key) === dateMs, "the index of a queue has the date of each due mark", key);
      markCount += 1;
    }
    const hasNoOthers = this.#free.size === freeCount && this.#datesByMark.size === markCount;
    must(hasNoOthers, "the index of a queue has only its free jobs and its due marks", keys.queue);
  }

  #statesUnder(prefix: string, after: string): Generator<KeyState, void, undefined> {
    return this.#store.statesIn(toBounds({ kind: "prefix", from: prefix, end: "" }), after, false);
  }

  #setMark(key: string, dateMs: number | null): void {
    const beforeMs = this.#datesByMark.get(key);
    if (beforeMs !== undefined) this.#marks.remove(key, beforeMs);
    if (dateMs === null) return void this.#datesByMark.delete(key);
    this.#datesByMark.set(key, dateMs);
    this.#marks.add(key, dateMs);
  }
}
