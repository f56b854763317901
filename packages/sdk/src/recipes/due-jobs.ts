import { Knob, warn } from "@quorate/base";
import { compare, type KvEntry, operation } from "@quorate/kv";
import type { Quorate } from "../connection.ts";
import { readClusterDate } from "./cluster-date.ts";
import { recipeWaitsOut } from "./holding.ts";
import type { JobIndex } from "./job-index.ts";
import { toolsOf } from "./tools.ts";

/** New marks are noticed within this time. */
const SEARCH_MS = 250;
/** The date is read at least this often while a job waits, because this machine may have slept. */
const READ_MS_MAX = 10_000;
const RETRY_MS = 1_000;
const RELEASES_MAX = new Knob("queues.releasesMax", 100);

/** Deletes the marks of the jobs whose date has come. Each worker does so, and has a timer only if there are marks. */
export class DueJobs {
  readonly #quorate: Quorate;
  readonly #index: JobIndex;
  /** The earliest date at the last reading, and the timer of the next one. */
  #plan: { readonly firstMs: number; readonly cancel: () => void } | null = null;
  #cancelSearch: (() => void) | null = null;
  #isReleasing = false;
  #isClosed = false;

  constructor(quorate: Quorate, index: JobIndex) {
    this.#quorate = quorate;
    this.#index = index;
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

  #search(): void {
    const firstMs = this.#index.firstDateMs;
    if (!this.#isReleasing && firstMs < (this.#plan?.firstMs ?? Infinity)) void this.#release();
  }

  async #release(): Promise<void> {
    this.#plan?.cancel();
    this.#plan = null;
    if (this.#index.firstDateMs === Infinity) return;
    this.#isReleasing = true;
    let nowMs: number | null = null;
    try {
      const dateMs = await readClusterDate(this.#quorate, { timeoutMs: READ_MS_MAX });
      await Promise.all(this.#index.readDue(dateMs, RELEASES_MAX.value).map((entry) => this.#deleteMark(entry)));
      nowMs = dateMs;
    } catch (error) {
      if (!recipeWaitsOut(error) && !this.#isClosed) warn(error as Error);
    }
    this.#isReleasing = false;
    const firstMs = this.#index.firstDateMs;
    if (firstMs === Infinity || this.#isClosed) return;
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
