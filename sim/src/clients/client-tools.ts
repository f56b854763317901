import type { Clock } from "@quorate/base";
import fc from "fast-check";
import { keyedBits, keyedFraction, Purpose } from "../facts/keyed-random.ts";

/**
 * Tools that a client program receives in addition to its `Caller`, which sends its calls to the
 * cluster. Use these tools instead of the platform's clocks, timers and random sources, which throw
 * inside a run.
 */
export interface ClientTools {
  /**
   * A number that identifies this client in the run. The client that replaces a dead one gets a new
   * number.
   */
  readonly number: number;
  /** The clock of this client's machine. It runs slightly too fast or too slow. */
  readonly clock: Clock;
  /** Resolves after `ms` milliseconds on `clock`. */
  sleep(ms: number): Promise<void>;
  /**
   * Returns a number from 0 to less than 1. It depends only on the seed, the client and `what`, so
   * use another `what` for each decision.
   */
  random(what: number): number;
  /**
   * Draws a value of a fast-check arbitrary. It depends only on the seed, the client and `what`, so
   * use another `what` for each draw.
   */
  draw<T>(arbitrary: fc.Arbitrary<T>, what: number): T;
  /** Whether the load phase still runs. The program must return soon after this becomes false. */
  isLoaded(): boolean;
  /** Reports a violation of an invariant, described by `witness`, and ends the run. */
  violated(witness: string): void;
}

export function createClientTools(seed: number, tools: Omit<ClientTools, "random" | "draw">): ClientTools {
  const { number } = tools;
  return {
    ...tools,
    random: (what) => keyedFraction(seed, Purpose.program, number, what),
    draw: (arbitrary, what) =>
      fc.sample(arbitrary, { seed: keyedBits(seed, Purpose.program, number, what, 1) | 0, numRuns: 1 })[0]!,
  };
}
