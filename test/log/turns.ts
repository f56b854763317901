import type { Clock } from "@quorate/base";
import type { Done } from "../../packages/log/src/disk/disk.ts";
import type { DiskOperation } from "../../packages/log/src/disk/disk-fault.ts";
import { keyedFraction, Purpose } from "../../sim/src/world/facts/keyed-random.ts";

/** A slow operation of a disk takes up to this many turns. Each doubling is equally likely. */
const SLOW_TURNS_MAX = 256;

interface Timer {
  readonly dueMs: number;
  readonly run: () => void;
  cancelled: boolean;
}

/** A clock and an event loop that a test controls. Nothing runs until the test steps them. */
export class Turns implements Clock {
  #nowMs = 1_000;
  readonly #queue: (() => void)[] = [];
  #timers: Timer[] = [];
  #turn = 0;
  /** In the order in which they complete. */
  readonly #slow: { readonly dueTurn: number; readonly run: () => void }[] = [];

  nowMs(): number {
    return this.#nowMs;
  }

  wallMs(): number {
    return this.#nowMs;
  }

  uptimeMs(): number {
    return this.#nowMs;
  }

  after(ms: number, run: () => void): () => void {
    const timer = { dueMs: this.#nowMs + ms, run, cancelled: false };
    this.#timers.push(timer);
    return () => {
      timer.cancelled = true;
    };
  }

  endOfTurn(run: () => void): void {
    this.#queue.push(run);
  }

  /** Scheduler for a memory disk: each completion runs in a turn of its own, in order. */
  readonly later = (run: () => void): void => {
    this.#queue.push(run);
  };

  /**
   * Returns a scheduler for a memory disk on which half of the reads and a fifth of the other operations are slow.
   * Later operations overtake them, also on the same file, as in the thread pool of Node. With seed 0, none is slow.
   */
  slowDisk(seed: number): (run: () => void, operation: DiskOperation) => void {
    let operations = 0;
    return (run, { kind }) => {
      const share = seed === 0 ? 0 : kind === "read" ? 0.5 : 0.2;
      const fraction = keyedFraction(seed, Purpose.diskDelay, ++operations);
      if (fraction >= share) return this.later(run);
      this.#slow.push({ dueTurn: this.#turn + SLOW_TURNS_MAX ** (fraction / share), run });
      this.#slow.sort((left, right) => left.dueTurn - right.dueTurn);
    };
  }

  get pending(): number {
    return this.#queue.length + this.#slow.length;
  }

  /** Runs one turn. Returns false if none was queued. */
  step(): boolean {
    const isSlowNext = this.#queue.length === 0 || (this.#slow[0]?.dueTurn ?? Infinity) <= this.#turn;
    const slow = isSlowNext ? this.#slow.shift() : undefined;
    this.#turn = Math.max(this.#turn + 1, slow?.dueTurn ?? 0);
    const run = slow?.run ?? this.#queue.shift();
    run?.();
    return run !== undefined;
  }

  /** Runs turns until none is queued. Time does not advance. */
  run(): void {
    while (this.step());
  }

  /**
   * Runs one turn. If none is queued, advances time to the next timer and runs that one. Returns
   * false if there is neither.
   */
  next(): boolean {
    return this.step() || this.#runTimer(Infinity);
  }

  /** Advances time, and runs the timers that become due, in order. */
  advance(ms: number): void {
    const untilMs = this.#nowMs + ms;
    do this.run();
    while (this.#runTimer(untilMs));
    this.#nowMs = untilMs;
  }

  /** Runs the next timer that is due until `untilMs`. Returns false if there is none. */
  #runTimer(untilMs: number): boolean {
    const due = this.#timers.filter((timer) => !timer.cancelled && timer.dueMs <= untilMs);
    const next = due.sort((left, right) => left.dueMs - right.dueMs)[0];
    if (next === undefined) return false;
    this.#timers = this.#timers.filter((timer) => timer !== next && !timer.cancelled);
    this.#nowMs = Math.max(this.#nowMs, next.dueMs);
    next.run();
    return true;
  }

  /** Runs turns until an operation completes, and returns its result. Throws its error. */
  finish<T>(begin: (done: Done<T>) => void): T {
    let ended: { readonly error: Error | null; readonly value: T } | null = null;
    begin((error, value) => {
      if (ended !== null) throw new Error("an operation ended twice");
      ended = { error, value };
    });
    if (ended !== null) throw new Error("an operation ended in the turn that began it");
    while (ended === null && this.step());
    const outcome = ended as { readonly error: Error | null; readonly value: T } | null;
    if (outcome === null) throw new Error("an operation did not end");
    if (outcome.error !== null) throw outcome.error;
    return outcome.value;
  }
}
