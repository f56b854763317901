import { hashText, keyedFraction, Purpose } from "../facts/keyed-random.ts";

/** Random numbers for one purpose. Other purposes do not affect them, so a run changes little if a fault is left out. */
export class Random {
  readonly #seed: number;
  readonly #key: number;
  #count = 0;

  constructor(seed: number, purpose: string) {
    this.#seed = seed;
    this.#key = hashText(purpose);
  }

  /** From 0 to less than 1. */
  fraction(): number {
    return keyedFraction(this.#seed, Purpose.program, this.#key, this.#count++);
  }

  below(end: number): number {
    return Math.floor(this.fraction() * end);
  }

  pick<T>(choices: readonly T[]): T {
    return choices[this.below(choices.length)]!;
  }

  /** Picks about half of the choices, but at least one. */
  some<T>(choices: readonly T[]): T[] {
    const first = this.below(choices.length);
    return choices.filter((_, index) => this.fraction() < 0.5 || index === first);
  }
}
