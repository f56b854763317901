import type { Clock } from "@quorate/base";

/**
 * A clock that a test controls. `pass` advances it normally; `sleep`, `freeze` and `step` simulate
 * faults.
 */
export class FakeClock implements Clock {
  #nowMs = 0;
  #wallAheadMs = 1_000_000;
  #sleptMs = 0;
  #turn: (() => void)[] = [];
  #timers: { atMs: number; order: number; run: () => void; isBackground: boolean }[] = [];
  #order = 0;

  nowMs(): number {
    return this.#nowMs;
  }

  wallMs(): number {
    return this.#nowMs + this.#wallAheadMs;
  }

  uptimeMs(): number {
    return this.#nowMs + this.#sleptMs;
  }

  after(ms: number, run: () => void, isBackground: boolean = false): () => void {
    const timer = { atMs: this.#nowMs + ms, order: this.#order++, run, isBackground };
    this.#timers.push(timer);
    return () => {
      this.#timers = this.#timers.filter((other) => other !== timer);
    };
  }

  endOfTurn(run: () => void): void {
    this.#turn.push(run);
  }

  get timers(): number {
    return this.#timers.length;
  }

  /** Whether a timer would keep a real process alive. */
  get keepsProcessAlive(): boolean {
    return this.#timers.some(({ isBackground }) => !isBackground);
  }

  /**
   * Simulates a suspended machine: the monotonic clock stops, and the other clocks advance by `ms`.
   */
  sleep(ms: number): void {
    this.#wallAheadMs += ms;
    this.#sleptMs += ms;
  }

  /** Simulates a frozen process: all clocks advance by `ms`, but no timer runs. */
  freeze(ms: number): void {
    this.#nowMs += ms;
  }

  /** Simulates a correction of the wall clock by `ms`. */
  step(ms: number): void {
    this.#wallAheadMs += ms;
  }

  /** Runs everything that is due now, including what these actions schedule for now. */
  async settle(): Promise<void> {
    for (let turns = 0; turns < 1000; turns++) {
      // Promises settle between turns. Twenty rounds are more than the longest promise chain in the
      // tested code.
      for (let round = 0; round < 20; round++) await Promise.resolve();
      const turn = this.#turn;
      this.#turn = [];
      const due = this.#timers.filter(({ atMs }) => atMs <= this.#nowMs);
      if (turn.length === 0 && due.length === 0) return;
      for (const run of turn) run();
      for (const timer of due) {
        if (!this.#timers.includes(timer)) continue;
        this.#timers = this.#timers.filter((other) => other !== timer);
        timer.run();
      }
    }
    throw new Error("it goes on for ever: something is done again and again without any time passing");
  }

  /** Advances all clocks by `ms`, and runs every timer at its time. */
  async pass(ms: number): Promise<void> {
    const endMs = this.#nowMs + ms;
    await this.settle();
    for (;;) {
      const next = this.#timers.reduce((least, { atMs }) => Math.min(least, atMs), Infinity);
      if (next > endMs) break;
      this.#nowMs = next;
      await this.settle();
    }
    this.#nowMs = endMs;
    await this.settle();
  }
}
