import type { Clock } from "@quorate/base";

/** Counts events by name. Each is also a moment for the simulator (`Clock.reached`). */
export class Counters {
  readonly #counts = new Map<string, number>();
  /** A cached copy of all counts; `null` after a count has changed. */
  #all: Readonly<Record<string, number>> | null = null;
  readonly #clock: Clock | undefined;

  constructor(clock?: Clock) {
    this.#clock = clock;
  }

  add(name: string): void {
    this.#clock?.reached?.(name);
    this.#counts.set(name, (this.#counts.get(name) ?? 0) + 1);
    this.#all = null;
  }

  all(): Readonly<Record<string, number>> {
    this.#all ??= Object.fromEntries([...this.#counts].sort(([left], [right]) => (left < right ? -1 : 1)));
    return this.#all;
  }
}
