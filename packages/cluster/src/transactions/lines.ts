import type { Clock } from "@quorate/base";

/** If the first of a line takes longer than this, all others go on without it. */
const STUCK_MS = 250;

/** Begins an attempt, which must call `leave` when it is decided. */
type Start = (leave: () => void) => void;

interface Line {
  readonly waiting: Start[];
  cancelTimer: (() => void) | null;
}

/**
 * Lets attempts that would block each other run one after the other. Otherwise each would write an
 * abort to the logs, and its client would pause. Safety does not depend on this.
 */
export class Lines {
  readonly #clock: Clock;
  readonly #lines = new Map<string, Line>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  enter(name: string, start: Start): void {
    const line = this.#lines.get(name);
    if (line === undefined) return this.#run(name, [start]);
    line.waiting.push(start);
    line.cancelTimer ??= this.#dissolveLater(name, line);
  }

  #run(name: string, waiting: Start[]): void {
    const start = waiting.shift();
    if (start === undefined) return void this.#lines.delete(name);
    const line: Line = { waiting, cancelTimer: null };
    this.#lines.set(name, line);
    if (waiting.length > 0) line.cancelTimer = this.#dissolveLater(name, line);
    start(() => {
      if (this.#lines.get(name) !== line) return;
      line.cancelTimer?.();
      this.#run(name, waiting);
    });
  }

  #dissolveLater(name: string, { waiting }: Line): () => void {
    return this.#clock.after(STUCK_MS, () => {
      this.#lines.delete(name);
      for (const start of waiting) start(() => undefined);
    });
  }
}
