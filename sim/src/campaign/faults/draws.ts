import { keyedBits, keyedFraction, Purpose } from "../../world/facts/keyed-random.ts";

const GOLDEN_RATIO = (Math.sqrt(5) - 1) / 2;

/** The random choices that make up the configuration of a seed. `what` tells them apart. */
export interface Draws {
  readonly pick: <T>(what: number, choices: readonly T[]) => T;
  /** From 0 to less than 1. */
  readonly theme: number;
}

export function independentDraws(seed: number): Draws {
  return {
    pick: (what, choices) => choices[keyedBits(seed, Purpose.swarm, what) % choices.length]!,
    theme: keyedFraction(seed, Purpose.swarm, 90),
  };
}

/**
 * Deals the choices to consecutive seeds like cards from a shuffled deck. So one of ten choices comes within every
 * twenty seeds, while independent draws miss it one time in eight.
 */
export function evenDraws(seed: number): Draws {
  return {
    pick: (what, choices) => {
      const deck = Math.floor(seed / choices.length);
      const keys = choices.map((_, card) => keyedBits(deck, Purpose.swarm, what, card + 1));
      const own = keys[seed % choices.length]!;
      return choices[keys.filter((key) => key < own).length]!;
    },
    theme: (seed * GOLDEN_RATIO) % 1,
  };
}
