import * as fc from "fast-check";
import { xorshift128plus } from "pure-rand/generator/xorshift128plus";

/** A value, and what its arbitrary needs to shrink it. */
export interface Generated<T> {
  readonly value_: T;
  readonly context: unknown;
}

/** An arbitrary of fast-check. The type names only what the simulator calls, so that it fits the version which you have installed. */
export interface Arbitrary<T> {
  generate(random: unknown, biasFactor: number | undefined): Generated<T>;
  shrink(value: T, context: unknown): Iterable<Generated<T>>;
}

/**
 * Returns the first value that `fc.sample` generates for a seed. That function is asynchronous, and omits the context.
 *
 * @param biasFactor - one in so many choices prefers small and extreme values; `undefined` for none.
 */
export function generateValue<T>(arbitrary: Arbitrary<T>, seed: number, biasFactor: number | undefined): Generated<T> {
  const generator = xorshift128plus(seed | 0);
  // The first numbers of close seeds are alike.
  generator.jump();
  return arbitrary.generate(new fc.Random(generator), biasFactor);
}
