/**
 * Stands in for `fast-check` in the bundled tests, so that one switch reaches every property. `QUORATE_SEED` replaces the
 * seed of each. Without it, a property keeps its own seed, and one that names none is fixed too.
 */
import * as fc from "fast-check";
import { CHOSEN_SEED, SEED } from "../seeded-random.ts";

export * from "fast-check";

export function assert<T>(property: fc.Property<T>, parameters: fc.Parameters<T> = {}): Promise<void> {
  return fc.assert(property, { ...parameters, seed: CHOSEN_SEED ?? parameters.seed ?? SEED });
}
