/**
 * Stands in for `fast-check` in the bundled tests, so that one switch reaches every property. `QUORATE_SEED` replaces the
 * seed of each. Without it, a property keeps its own seed, and one that names none is fixed too.
 */
import fc from "fast-check";
import { CHOSEN_SEED, SEED } from "../seeded-random.ts";

function assert<T>(property: fc.IRawProperty<T>, parameters: fc.Parameters<T> = {}): Promise<void> | void {
  return fc.assert(property, { ...parameters, seed: CHOSEN_SEED ?? parameters.seed ?? SEED });
}

// oxlint-disable-next-line import/no-default-export -- the tests import the library in this way
export default { ...fc, assert };
