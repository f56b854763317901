import { compareKeys, createSortedMap, type SortedMap } from "@quorate/base";
import type { FollowedChange, KvEntry } from "@quorate/kv";
import type { JobKeys } from "./job-keys.ts";

const DUE_MARK = "due at ";
const utf8Decoder = new TextDecoder();

/** Returns the value of `takenKey` for a job that must not start before a date. */
export function dueMark(dateMs: number): string {
  return `${DUE_MARK}${dateMs}`;
}

/** The reverse of `dueMark`; null for any other value. */
export function dueDateOf(mark: string): number | null {
  return mark.startsWith(DUE_MARK) ? Number(mark.slice(DUE_MARK.length)) || 0 : null;
}

type MarkPlace = readonly [dateMs: number, key: string];

/** Follows the changes of a queue, so that a worker finds its next job without passing those that wait. */
export class JobIndex {
  readonly #keys: JobKeys;
  readonly #takenPrefix: string;
  /** By name: the place of each job in the order of arrival. */
  readonly #places = new Map<string, number>();
  readonly #taken = new Set<string>();
  /** By place: the keys of the jobs that nobody has taken. */
  readonly #free: SortedMap<number, string> = createSortedMap((one, other) => one - other);
  readonly #marks: SortedMap<MarkPlace, KvEntry> = createSortedMap(
    (one, other) => one[0] - other[0] || compareKeys(one[1], other[1]),
  );
  #lastPlace = 0;

  constructor(keys: JobKeys) {
    this.#keys = keys;
    this.#takenPrefix = keys.takenKey("");
  }

  /** The date of the earliest mark; Infinity if there is none. */
  get firstDateMs(): number {
    return this.#marks.minKey()?.[0] ?? Infinity;
  }

  /** Yields the keys of the jobs that may start, oldest first. */
  *freeJobs(): Generator<string> {
    for (const [, key] of this.#free.entries()) yield key;
  }

  /** Returns the earliest marks up to a date. */
  readDue(dateMs: number, countMax: number): readonly KvEntry[] {
    const due: KvEntry[] = [];
    for (const [[markMs], entry] of this.#marks.entries()) {
      if (markMs > dateMs || due.length === countMax) break;
      due.push(entry);
    }
    return due;
  }

  noteChange(change: FollowedChange): void {
    const { key, entry } = change;
    const isJob = key.startsWith(this.#keys.jobsPrefix);
    if (!isJob && !key.startsWith(this.#takenPrefix)) return;
    const name = this.#keys.nameOf(key);
    if (!isJob) this.#noteTaken(name, change);
    else if (entry !== null && !this.#places.has(name)) this.#places.set(name, ++this.#lastPlace);
    const place = this.#places.get(name);
    if (place === undefined) return;
    if (isJob && entry === null) this.#places.delete(name);
    if (this.#places.has(name) && !this.#taken.has(name)) this.#free.set(place, this.#keys.jobKey(name));
    else this.#free.delete(place);
  }

  #noteTaken(name: string, { key, entry, previous }: FollowedChange): void {
    const [beforeMs, dateMs] = [dateOf(previous), dateOf(entry)];
    if (beforeMs !== null) this.#marks.delete([beforeMs, key]);
    if (dateMs !== null) this.#marks.set([dateMs, key], entry!);
    if (entry === null) this.#taken.delete(name);
    else this.#taken.add(name);
  }
}

/** Unlike `text`, this does not throw for bytes that another program has put there. */
function dateOf(entry: KvEntry | null): number | null {
  return entry && dueDateOf(utf8Decoder.decode(entry.value));
}
