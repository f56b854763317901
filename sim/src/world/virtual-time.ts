const INITIAL_CAPACITY = 256;
/** Maximum number of steps at one moment. A correct run takes far fewer. */
const STEPS_AT_ONCE_MAX = 1_000_000;
/** Shrinks the remaining time of overdue timers to almost nothing, but keeps their order. */
const OVERDUE_FACTOR = 1e-6;

/**
 * The true time of a run, and the queue of its events. Events run in order of time; events of the
 * same time run in the order in which they were added.
 */
export class VirtualTime {
  /** Milliseconds since the start of the run, without those that were skipped. */
  nowMs = 0;
  /** See {@link skip}. */
  skippedMs = 0;
  #seq = 0;
  /** Number of events in the heap. */
  #count = 0;
  /**
   * A binary heap in parallel arrays: the due time, the sequence number and the callback of each
   * event. The sequence numbers of timers end in a half.
   */
  #atMs = new Float64Array(INITIAL_CAPACITY);
  #seqs = new Float64Array(INITIAL_CAPACITY);
  readonly #callbacks: (() => void)[] = [];
  /**
   * Events that are due now, in order. To save time, they bypass the heap: half of all events are
   * of this kind. The first `#dueNowDone` have run.
   */
  readonly #dueNow: (() => void)[] = [];
  readonly #dueNowSeqs: number[] = [];
  #dueNowDone = 0;
  #dueNowCount = 0;
  /** Number of events from `#dueNow` that have run at the current time. */
  #stepsAtThisTime = 0;

  /** The time that clocks measure. */
  get trueMs(): number {
    return this.nowMs + this.skippedMs;
  }

  /** The number of events that have run. */
  get eventsRun(): number {
    return this.#seq - this.#count - (this.#dueNowCount - this.#dueNowDone);
  }

  /** When the next event is due; Infinity if there is none. */
  get nextMs(): number {
    if (this.#dueNowDone < this.#dueNowCount) return this.nowMs;
    return this.#count === 0 ? Infinity : this.#atMs[0]!;
  }

  after(ms: number, run: () => void): void {
    this.at(this.nowMs + ms, run);
  }

  /**
   * Runs `run` at the given time, or at the current time if that has passed.
   *
   * @param isTimer - whether it waits for a clock, so that skipped time counts.
   */
  at(atMs: number, run: () => void, isTimer = false): void {
    if (atMs <= this.nowMs) {
      this.#dueNowSeqs[this.#dueNowCount] = this.#seq++;
      this.#dueNow[this.#dueNowCount++] = run;
      return;
    }
    if (this.#count === this.#atMs.length) this.#grow();
    this.#siftUp(this.#count++, atMs, this.#seq++ + (isTimer ? 0.5 : 0), run);
  }

  /**
   * Lets `ms` pass on all clocks at once, as if every process, disk and link had stalled. Overdue timers then fire in
   * their order. `nowMs` and all other events stay, so the deadlines of scripts and the ends of faults are not affected.
   */
  skip(ms: number): void {
    this.skippedMs += ms;
    for (let index = 0; index < this.#count; index++) {
      const [atMs, seq] = [this.#atMs[index]!, this.#seqs[index]!];
      const leftMs = atMs - this.nowMs;
      if (Number.isInteger(seq)) continue;
      this.#siftUp(index, this.nowMs + Math.max(leftMs - ms, leftMs * OVERDUE_FACTOR), seq, this.#callbacks[index]!);
    }
  }

  /**
   * Runs the next event, which is one synchronous call. Does nothing if there is none.
   *
   * @throws Error if too many events run without time advancing. Otherwise an endless loop of
   *   events would hang the run.
   */
  step(): void {
    if (this.#dueNowDone < this.#dueNowCount) {
      // Heap events that are due now were added at an earlier time than those of `#dueNow`, so they
      // run first.
      if (this.#count === 0 || !this.#isBefore(0, this.nowMs, this.#dueNowSeqs[this.#dueNowDone]!))
        return this.#stepDueNow();
    } else if (this.#count === 0) return;
    const atMs = this.#atMs[0]!;
    const run = this.#callbacks[0]!;
    const last = --this.#count;
    const moved = this.#callbacks.pop()!;
    if (last > 0) this.#siftDown(this.#atMs[last]!, this.#seqs[last]!, moved);
    this.nowMs = atMs;
    this.#stepsAtThisTime = 0;
    run();
  }

  #stepDueNow(): void {
    if (++this.#stepsAtThisTime > STEPS_AT_ONCE_MAX) {
      throw new Error(
        `Time stands still: ${STEPS_AT_ONCE_MAX} steps were taken at ${this.nowMs} ms, and more are due then.`,
      );
    }
    const run = this.#dueNow[this.#dueNowDone++]!;
    if (this.#dueNowDone === this.#dueNowCount) {
      this.#dueNowDone = 0;
      this.#dueNowCount = 0;
    }
    run();
  }

  #siftUp(from: number, atMs: number, seq: number, run: () => void): void {
    let index = from;
    while (index > 0) {
      const parent = (index - 1) >> 1;
      // The parent was added earlier, so it runs first if both are due at the same time.
      if (this.#atMs[parent]! <= atMs) break;
      this.#move(parent, index);
      index = parent;
    }
    this.#put(index, atMs, seq, run);
  }

  #siftDown(atMs: number, seq: number, run: () => void): void {
    const count = this.#count;
    let index = 0;
    for (;;) {
      let child = 2 * index + 1;
      if (child >= count) break;
      if (child + 1 < count && this.#isBefore(child + 1, this.#atMs[child]!, this.#seqs[child]!)) child += 1;
      if (!this.#isBefore(child, atMs, seq)) break;
      this.#move(child, index);
      index = child;
    }
    this.#put(index, atMs, seq, run);
  }

  #isBefore(index: number, atMs: number, seq: number): boolean {
    const itsMs = this.#atMs[index]!;
    return itsMs < atMs || (itsMs === atMs && this.#seqs[index]! < seq);
  }

  #move(from: number, to: number): void {
    this.#put(to, this.#atMs[from]!, this.#seqs[from]!, this.#callbacks[from]!);
  }

  #put(index: number, atMs: number, seq: number, run: () => void): void {
    this.#atMs[index] = atMs;
    this.#seqs[index] = seq;
    this.#callbacks[index] = run;
  }

  #grow(): void {
    const atMs = new Float64Array(2 * this.#atMs.length);
    const seqs = new Float64Array(2 * this.#seqs.length);
    atMs.set(this.#atMs);
    seqs.set(this.#seqs);
    this.#atMs = atMs;
    this.#seqs = seqs;
  }
}
