/**
 * The disk of one process: a list of records, and files, which outlive its crashes.
 *
 * Invariants:
 * - Records become durable whole, and in the order of their appends. An append resolves only after that.
 * - A crash decides the fate of all unsynced records at once. So a record that was read is never lost.
 */
import type { VirtualTime } from "../../world/virtual-time.ts";
import type { Journal } from "../files/journal.ts";

export class Disk {
  readonly synced: unknown[] = [];
  /** The unsynced changes of its files, which all processes of its host share. Null until its first life. */
  journal: Journal | null = null;
  readonly #time: VirtualTime;
  #unsynced: unknown[] = [];
  #busyUntilMs = 0;
  #crashes = 0;

  constructor(time: VirtualTime) {
    this.#time = time;
  }

  get unsyncedCount(): number {
    return this.#unsynced.length;
  }

  get hasUnsyncedWrites(): boolean {
    return this.#unsynced.length > 0 || this.journal?.isEmpty === false;
  }

  append(record: unknown, ms: number, done: () => void): void {
    this.#unsynced.push(record);
    this.after(ms, () => {
      this.synced.push(this.#unsynced.shift());
      done();
    });
  }

  /** Runs an operation that takes `ms`, but ends no sooner than the earlier ones. A crash cancels it. */
  after(ms: number, done: () => void): void {
    const crashes = this.#crashes;
    this.#busyUntilMs = Math.max(this.#busyUntilMs, this.#time.nowMs + ms);
    this.#time.at(this.#busyUntilMs, () => crashes === this.#crashes && done());
  }

  /** Keeps the first `kept` of the unsynced records, and loses the others. */
  crash(kept: number = Infinity): void {
    this.synced.push(...this.#unsynced.slice(0, kept));
    this.#unsynced = [];
    this.#busyUntilMs = 0;
    this.#crashes += 1;
  }
}
