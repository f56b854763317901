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

const INT32 = { min: -(2 ** 31), max: 2 ** 31 - 1 };

/** Adds the methods that fast-check 5 has dropped. An arbitrary that a user has written for version 4 may call them. */
class Random extends fc.Random {
  override clone(): Random {
    return Object.setPrototypeOf(super.clone(), Random.prototype) as Random;
  }

  override nextInt(min: number = INT32.min, max: number = INT32.max): number {
    return super.nextInt(min, max);
  }

  next(bits: number): number {
    return this.nextInt(0, 2 ** bits - 1);
  }

  nextBoolean(): boolean {
    return this.next(1) === 1;
  }

  nextDouble(): number {
    return (this.next(26) * 2 ** 27 + this.next(27)) / 2 ** 53;
  }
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
  return arbitrary.generate(new Random(generator), biasFactor);
}
