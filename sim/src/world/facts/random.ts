import { hashText, keyedFraction, Purpose } from "./keyed-random.ts";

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

/** Picks `count` choices in random order. All but one take turns by the seed, so that a few runs have every choice. */
export function pickTurns<T>(seed: number, random: Random, choices: readonly T[], count: number): T[] {
  const picked = [random.pick(choices)];
  for (let turn = 1; turn < count; turn++)
    picked.splice(random.below(turn + 1), 0, choices[(seed * (count - 1) + turn) % choices.length]!);
  return picked;
}
