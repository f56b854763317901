import { Knob, warn } from "@quorate/base";
import { compare, type FollowedMap, type KvEntry, operation } from "@quorate/kv";
import type { Quorate } from "../connection.ts";
import { readClusterDate } from "./cluster-date.ts";
import { isTransient } from "./holding.ts";
import type { JobKeys } from "./job-keys.ts";
import { toolsOf } from "./tools.ts";

export const DUE_MARK = "due at ";
/** A busy queue is searched for marks at most this often. */
const SEARCH_MS = 250;
/** The date is read at least this often while a job waits, because this machine may have slept. */
const READ_MS_MAX = 10_000;
const RETRY_MS = 1_000;
const RELEASES_MAX = new Knob("queues.releasesMax", 100);

/** Returns the value of `takenKey` for a job that must not start before a date. */
export function dueMark(dateMs: number): string {
  return `${DUE_MARK}${dateMs}`;
}

/** The reverse of `dueMark`; null for any other value. */
export function dueDateOf(mark: string): number | null {
  return mark.startsWith(DUE_MARK) ? Number(mark.slice(DUE_MARK.length)) || 0 : null;
}

/** Deletes the marks of the jobs whose date has come. Each worker does so, and has a timer only if there are marks. */
export class DueJobs {
  readonly #quorate: Quorate;
  readonly #takenPrefix: string;
  readonly #queue: FollowedMap;
  /** The earliest date at the last reading, and the timer of the next one. */
  #plan: { readonly firstMs: number; readonly cancel: () => void } | null = null;
  #cancelSearch: (() => void) | null = null;
  #isReleasing = false;
  #isClosed = false;

  constructor(quorate: Quorate, keys: JobKeys, queue: FollowedMap) {
    this.#quorate = quorate;
    this.#takenPrefix = keys.takenKey("");
    this.#queue = queue;
    this.#search();
  }

  noteChange(): void {
    if (this.#isClosed) return;
    this.#cancelSearch ??= this.#after(SEARCH_MS, () => {
      this.#cancelSearch = null;
      this.#search();
    });
  }

  close(): void {
    this.#isClosed = true;
    this.#cancelSearch?.();
    this.#plan?.cancel();
  }

  /** Returns the marks, earliest first. */
  #readMarks(): { readonly entry: KvEntry; readonly dateMs: number }[] {
    return [...this.#queue.values()]
      .filter((entry) => entry.key.startsWith(this.#takenPrefix) && entry.text.startsWith(DUE_MARK))
      .map((entry) => ({ entry, dateMs: dueDateOf(entry.text)! }))
      .sort((one, other) => one.dateMs - other.dateMs);
  }

  #search(): void {
    const firstMs = this.#readMarks()[0]?.dateMs ?? Infinity;
    if (!this.#isReleasing && firstMs < (this.#plan?.firstMs ?? Infinity)) void this.#release();
  }

  async #release(): Promise<void> {
    this.#plan?.cancel();
    this.#plan = null;
    if (this.#readMarks().length === 0) return;
    this.#isReleasing = true;
    let nowMs: number | null = null;
    try {
      const dateMs = await readClusterDate(this.#quorate, { timeoutMs: READ_MS_MAX });
      const due = this.#readMarks().filter((mark) => mark.dateMs <= dateMs);
      await Promise.all(due.slice(0, RELEASES_MAX.value).map(({ entry }) => this.#deleteMark(entry)));
      nowMs = dateMs;
    } catch (error) {
      if (!isTransient(error) && !this.#isClosed) warn(error as Error);
    }
    this.#isReleasing = false;
    const firstMs = this.#readMarks()[0]?.dateMs;
    if (firstMs === undefined || this.#isClosed) return;
    // The watch may still show a mark that was just deleted.
    const waitMs = nowMs === null ? RETRY_MS : Math.min(READ_MS_MAX, Math.max(firstMs - nowMs, 20));
    this.#plan = { firstMs, cancel: this.#after(waitMs, () => void this.#release()) };
  }

  /** Another worker may have deleted the mark, and taken the job under the same key. */
  async #deleteMark({ key, modRevision }: KvEntry): Promise<void> {
    const transaction = this.#quorate.kv.transaction().when(compare.modRevision(key, "=", modRevision));
    await transaction.do(operation.delete(key)).commit();
  }

  #after(ms: number, run: () => void): () => void {
    return toolsOf(this.#quorate).clock.after(ms, run);
  }
}
