import { backoffMs, type Clock, onAbort, type QuorateError, untilBeatMs } from "@quorate/base";
import { pause } from "@quorate/client";
import type { Bugs } from "./bugs.ts";

/** The pause of a duty that has nothing to do until it is started or woken. */
export const IDLE: number = Infinity;

export interface DutyOptions {
  /** Returns the pause before the next round in milliseconds. */
  readonly round: () => number | Promise<number>;
  /** The time from a wake to its round. The default, 0, means the end of this turn. */
  readonly wakeMs?: number;
  /** Whether the pauses are the period of a regular check, which shares its wake-ups with others (`untilBeatMs`). */
  readonly isPeriodic?: boolean;
  /** The pause after a failed round, which doubles until one succeeds. */
  readonly backoff?: { readonly firstMs: number; readonly mostMs: number };
  /** Called when the duty gets a problem after a time without one. */
  readonly onProblem?: (problem: string) => void;
}

interface DutyContext {
  readonly clock: Clock;
  readonly bugs: Bugs;
  /** Stops the duty. */
  readonly signal: AbortSignal;
}

interface Task {
  isRunning: boolean;
  /** Whether a round has asked for it again while it ran. */
  isWanted: boolean;
  error: QuorateError | null;
}

const BACKOFF = { firstMs: 100, mostMs: 1_000 };

/**
 * Background work of a node, in rounds that never overlap. No error ends a duty: it becomes its `problem`, and `Bugs`
 * reports those that nobody expected. What a duty leaves undone is still in the logs, where the next round finds it.
 */
export class Duty {
  readonly #context: DutyContext;
  readonly #name: string;
  readonly #options: Required<DutyOptions>;
  readonly #tasks = new Map<string, Task>();
  /** The tasks that the present round has asked for. */
  readonly #asked = new Set<string>();
  #roundError: QuorateError | null = null;
  #failures = 0;
  #dueMs = IDLE;
  #cancelRound: () => void = () => undefined;
  /** The round that runs, and what it has been asked for meanwhile. */
  #running: { isStarted: boolean; isWoken: boolean } | null = null;
  #lastRound: Promise<void> = Promise.resolve();
  #isStopped = false;

  constructor(context: DutyContext, name: string, options: DutyOptions) {
    this.#context = context;
    this.#name = name;
    this.#options = { wakeMs: 0, isPeriodic: false, backoff: BACKOFF, onProblem: () => undefined, ...options };
  }

  /** Why the last round has failed, or else one of its tasks; empty if all is well. */
  get problem(): string {
    return this.errors[0]?.message ?? "";
  }

  /** The errors of the last round and of its tasks. */
  get errors(): readonly QuorateError[] {
    return [this.#roundError, ...[...this.#tasks.values()].map(({ error }) => error)].filter((error) => error !== null);
  }

  get isStopped(): boolean {
    return this.#isStopped || this.#context.signal.aborted;
  }

  /** Makes sure that another round follows. Unlike `wake`, it shortens no pause. */
  start(): void {
    if (this.#running !== null) this.#running.isStarted = true;
    else if (this.#dueMs === IDLE) this.#schedule(this.#options.wakeMs);
  }

  /** Runs the next round within `wakeMs`, counted from the end of the present one. Frequent calls do not postpone it. */
  wake(): void {
    const { wakeMs } = this.#options;
    if (this.#running !== null) this.#running.isWoken = true;
    else if (this.#dueMs > this.#context.clock.nowMs() + wakeMs) this.#schedule(wakeMs);
  }

  /** Resolves when the present round has ended. Tasks run on, but nothing follows them. */
  stop(): Promise<void> {
    this.#isStopped = true;
    this.#cancelRound();
    return this.#lastRound;
  }

  /**
   * Lets a round start work that later rounds must not wait for. If a task of this name is running, the duty is woken
   * at its end instead. A failed task keeps its name for `backoff.firstMs`, and a round follows. Its problem lasts
   * until it succeeds, or a round no longer asks for it.
   */
  spawn(name: string, work: () => Promise<unknown>, onEnd: () => void = () => undefined): void {
    const task = this.#tasks.get(name) ?? { isRunning: false, isWanted: false, error: null };
    this.#tasks.set(name, task);
    this.#asked.add(name);
    task.isWanted = task.isRunning;
    if (task.isRunning) return;
    task.isRunning = true;
    void this.#runTask(name, task, work).then(onEnd);
  }

  async #runTask(name: string, task: Task, work: () => Promise<unknown>): Promise<void> {
    const { clock, signal } = this.#context;
    try {
      await work();
      this.#tasks.delete(name);
    } catch (error) {
      task.error = this.#triage(error);
      await pause(clock, this.#options.backoff.firstMs, signal);
    }
    task.isRunning = false;
    if (task.isWanted) this.wake();
    else if (this.#tasks.get(name) === task) this.start();
  }

  #schedule(pauseMs: number): void {
    const { clock, signal } = this.#context;
    this.#cancelRound();
    if (this.isStopped || pauseMs === IDLE) return;
    this.#dueMs = clock.nowMs() + pauseMs;
    const run = (): void => {
      this.#cancelRound();
      if (!this.isStopped) this.#lastRound = this.#run();
    };
    if (pauseMs === 0) clock.endOfTurn(run);
    const cancelTimer = pauseMs === 0 ? undefined : clock.after(pauseMs, run);
    const stopListening = cancelTimer && onAbort(signal, cancelTimer);
    this.#cancelRound = () => {
      this.#dueMs = IDLE;
      cancelTimer?.();
      stopListening?.();
    };
  }

  async #run(): Promise<void> {
    const { round, wakeMs, isPeriodic, backoff } = this.#options;
    const running = (this.#running = { isStarted: false, isWoken: false });
    let pauseMs: number;
    this.#asked.clear();
    try {
      pauseMs = await round();
      if (isPeriodic && pauseMs !== IDLE) pauseMs = untilBeatMs(this.#context.clock.nowMs(), pauseMs);
      if (running.isWoken || (running.isStarted && pauseMs === IDLE)) pauseMs = Math.min(pauseMs, wakeMs);
      for (const [name, { isRunning }] of this.#tasks)
        if (!isRunning && !this.#asked.has(name)) this.#tasks.delete(name);
      this.#roundError = null;
      this.#failures = 0;
    } catch (error) {
      this.#roundError = this.#triage(error);
      // A round that wakes its own duty and then fails must not spin.
      pauseMs = backoffMs(backoff.firstMs, running.isWoken ? 0 : this.#failures++, backoff.mostMs);
    }
    this.#running = null;
    this.#schedule(pauseMs);
  }

  #triage(thrown: unknown): QuorateError {
    const error = this.#context.bugs.triage(this.#name, thrown);
    if (this.problem === "" && !this.isStopped) this.#options.onProblem(error.message);
    return error;
  }
}
