/**
 * The thread pool of one life, as libuv has it. An asynchronous file call is a job of one or more system calls:
 * 1. The job waits for a free thread, first in, first out.
 * 2. The thread makes the system calls, each after a delay. Other threads and other processes run in between.
 * 3. After one more delay, the thread is free and the event loop gets the result. So callbacks need not come in the order
 *    of the effects.
 *
 * Invariants:
 * - A job makes its system calls in their order, and each is atomic.
 * - A pause stops all threads, and a kill ends them. Only `process.exit()` lets them finish.
 */
import type { Reference } from "../event-loop.ts";

const THREADS = 4;
const THREADS_MAX = 1024;

export interface Job {
  /** Makes the next system call, and says what follows. `new-request` goes through the event loop and the queue again. */
  advance(): "system-call" | "new-request" | "result";
  drawDelayMs(): number;
  complete(): void;
}

export class ThreadPool {
  readonly #after: (ms: number, then: () => void) => void;
  /** Keeps the process alive while a job is pending. */
  readonly #reference: Reference;
  readonly #waiting: Job[] = [];
  /** The jobs that hold a thread, and whether each has another system call to make there. */
  readonly #running = new Map<Job, boolean>();
  #threads: number | undefined;

  constructor(after: (ms: number, then: () => void) => void, reference: Reference) {
    this.#after = after;
    this.#reference = reference;
  }

  submit(job: Job): void {
    this.#threads ??= countThreads();
    this.#reference.setActive(true);
    this.#waiting.push(job);
    this.#startNext();
  }

  /** libuv joins its threads at an exit, so they work off the queue. No callback runs any more. */
  drain(isAlive: () => boolean): void {
    for (const [job, hasMore] of this.#running) if (!hasMore) this.#running.delete(job);
    while (isAlive() && this.#running.size + this.#waiting.length > 0) {
      for (const job of this.#waiting.splice(0, this.#threads! - this.#running.size)) this.#running.set(job, true);
      for (const job of this.#running.keys())
        if (isAlive() && job.advance() !== "system-call") this.#running.delete(job);
    }
  }

  #startNext(): void {
    if (this.#running.size === this.#threads) return;
    const job = this.#waiting.shift();
    if (job === undefined) return;
    this.#running.set(job, true);
    this.#advanceLater(job);
  }

  #advanceLater(job: Job): void {
    this.#after(job.drawDelayMs(), () => {
      const next = job.advance();
      if (next === "system-call") return this.#advanceLater(job);
      this.#running.set(job, false);
      this.#after(job.drawDelayMs(), () => {
        this.#running.delete(job);
        if (next === "new-request") this.#waiting.push(job);
        this.#startNext();
        if (this.#running.size === 0) this.#reference.setActive(false);
        if (next === "result") job.complete();
      });
    });
  }
}

/** libuv reads the variable at the first job. */
function countThreads(): number {
  const given = process.env["UV_THREADPOOL_SIZE"];
  if (given === undefined) return THREADS;
  const count = Number.parseInt(given, 10) || 1;
  return count < 0 ? THREADS_MAX : Math.min(count, THREADS_MAX);
}
