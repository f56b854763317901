import { compareKeys, createSortedMap, Knob, type SortedMap } from "@quorate/base";
import { dueDateIn, type KvEntry } from "@quorate/kv";
import type { MarkList } from "./queue-reader.ts";

const KEPT_MAX = new Knob("queues.marksMax", 200);

export interface Mark {
  readonly key: string;
  readonly modRevision: number;
  readonly dateMs: number;
}

/**
 * The earliest due marks of a queue.
 *
 * Invariant: once the watch has caught up, each mark whose date is before `#restFromMs` is here. Marks that no longer
 * exist may be here too.
 */
export class EarlyMarks {
  readonly #byKey = new Map<string, Mark>();
  readonly #byDate: SortedMap<Mark, Mark> = createSortedMap(
    (one, other) => one.dateMs - other.dateMs || compareKeys(one.key, other.key),
  );
  #restFromMs = -Infinity;
  /** A list that took a scan is kept whole, so that no further scan is needed. */
  #listedCount = 0;

  /** No mark has an earlier date. Infinity if there is none, and -Infinity before the first `refill`. */
  get firstDateMs(): number {
    return Math.min(this.#firstKeptMs, this.#restFromMs);
  }

  get #firstKeptMs(): number {
    return this.#byDate.minKey()?.dateMs ?? Infinity;
  }

  /** Whether marks that are not here may be due at this date, and before all that are. New marks must not starve them. */
  needsRefill(dateMs: number): boolean {
    return this.#restFromMs <= dateMs && this.#restFromMs < this.#firstKeptMs;
  }

  async refill(list: () => Promise<MarkList>): Promise<void> {
    const beforeMs = this.#restFromMs;
    // Marks that are evicted during the read lower it again.
    this.#restFromMs = Infinity;
    try {
      const { marks, restFromMs } = await list();
      this.#listedCount = marks.length;
      for (const entry of marks) this.add(entry);
      this.#restFromMs = Math.min(this.#restFromMs, restFromMs);
    } catch (error) {
      this.#restFromMs = Math.min(this.#restFromMs, beforeMs);
      throw error;
    }
  }

  /** Takes an entry of a `takenKey`, whether it is a mark or not. */
  add({ key, modRevision, value }: KvEntry): void {
    this.remove(key, modRevision);
    const dateMs = dueDateIn(value);
    if (dateMs === null || this.#byKey.has(key)) return;
    const mark = { key, modRevision, dateMs };
    this.#byKey.set(key, mark);
    this.#byDate.set(mark, mark);
    if (this.#byKey.size <= Math.max(KEPT_MAX.value, this.#listedCount)) return;
    const [latest] = this.#byDate.entriesReversed().next().value as [Mark, Mark];
    this.remove(latest.key, latest.modRevision);
    this.#restFromMs = Math.min(this.#restFromMs, latest.dateMs);
  }

  /** Keeps a mark that was made after `revision`: a list may be ahead of the watch. */
  remove(key: string, revision: number): void {
    const mark = this.#byKey.get(key);
    if (mark === undefined || mark.modRevision > revision) return;
    this.#byKey.delete(key);
    this.#byDate.delete(mark);
  }

  /** Returns the earliest marks up to a date. */
  readDue(dateMs: number, countMax: number): readonly Mark[] {
    const due: Mark[] = [];
    for (const mark of this.#byDate.keys()) {
      if (mark.dateMs > dateMs || due.length === countMax) break;
      due.push(mark);
    }
    return due;
  }
}
