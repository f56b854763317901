import { Knob, warn } from "@quorate/base";
import { compare, type JobKeys, type KvChange, operation } from "@quorate/kv";
import type { Quorate } from "../connection.ts";
import { readClusterDate } from "./cluster-date.ts";
import { EarlyMarks, type Mark } from "./early-marks.ts";
import { recipeWaitsOut } from "./holding.ts";
import type { QueueReader } from "./queue-reader.ts";
import { toolsOf } from "./tools.ts";

/** New marks are noticed within this time. */
const SEARCH_MS = 250;
/** The date is read at least this often while a job waits, because this machine may have slept. */
const READ_MS_MAX = 10_000;
const RETRY_MS = 1_000;
/** Jobs that become due within this time are released together. */
const ROUND_MS_MIN = 20;
const RELEASES_MAX = new Knob("queues.releasesMax", 100);

/** Deletes the marks of the jobs whose date has come. Each worker does so, and has a timer only if there are marks. */
export class DueJobs {
  readonly #quorate: Quorate;
  readonly #takenPrefix: string;
  readonly #reader: QueueReader;
  readonly #marks = new EarlyMarks();
  /** The date of the cluster at the last reading. */
  #dateMs = 0;
  /** The earliest date at the last reading, and the timer of the next one. */
  #plan: { readonly firstMs: number; readonly cancel: () => void } | null = null;
  #cancelSearch: (() => void) | null = null;
  #isReleasing = false;
  #isClosed = false;

  constructor(quorate: Quorate, keys: JobKeys, reader: QueueReader) {
    this.#quorate = quorate;
    this.#takenPrefix = keys.takenKey("");
    this.#reader = reader;
  }

  /** Must be called once the queue is watched. */
  start(): void {
    this.#search();
  }

  noteChanges(revision: number, changes: readonly KvChange[]): void {
    if (this.#isClosed) return;
    for (const change of changes) {
      if (!change.key.startsWith(this.#takenPrefix)) continue;
      if (change.kind === "put") this.#marks.add(change.entry);
      else this.#marks.remove(change.key, revision);
    }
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
    const firstMs = this.#marks.firstDateMs;
    if (!this.#isReleasing && firstMs < (this.#plan?.firstMs ?? Infinity)) void this.#release();
  }

  async #release(): Promise<void> {
    const marks = this.#marks;
    this.#plan?.cancel();
    this.#plan = null;
    this.#isReleasing = true;
    let hasFailed = false;
    try {
      if (marks.needsRefill(this.#dateMs)) await marks.refill(() => this.#reader.listMarks(RELEASES_MAX.value));
      if (marks.firstDateMs < Infinity && !this.#isClosed) {
        this.#dateMs = await readClusterDate(this.#quorate, { timeoutMs: READ_MS_MAX });
        await Promise.all(marks.readDue(this.#dateMs, RELEASES_MAX.value).map((mark) => this.#deleteMark(mark)));
      }
    } catch (error) {
      hasFailed = true;
      if (!recipeWaitsOut(error) && !this.#isClosed) warn(error as Error);
    }
    this.#isReleasing = false;
    const firstMs = marks.firstDateMs;
    if (firstMs === Infinity || this.#isClosed) return;
    const waitMs = hasFailed ? RETRY_MS : Math.min(READ_MS_MAX, Math.max(firstMs - this.#dateMs, ROUND_MS_MIN));
    this.#plan = { firstMs, cancel: this.#after(waitMs, () => void this.#release()) };
  }

  /** Another worker may have deleted the mark, and taken the job under the same key. */
  async #deleteMark({ key, modRevision }: Mark): Promise<void> {
    const transaction = this.#quorate.kv.transaction().when(compare.modRevision(key, "=", modRevision));
    await transaction.do(operation.delete(key)).commit();
    this.#marks.remove(key, modRevision);
  }

  #after(ms: number, run: () => void): () => void {
    return toolsOf(this.#quorate).clock.after(ms, run);
  }
}
