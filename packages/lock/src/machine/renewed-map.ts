/** The fewest deletions between two renewals. A renewal copies the map, so a larger one waits for more. */
const DELETIONS_MIN = 1_024;

/**
 * A map in insertion order, whose entries are mostly deleted soon.
 *
 * It exists for speed. A `Map` replaces its table as entries come and go, and each old table refers to the next one.
 * Once one of them is in V8's old generation, all later tables and their entries survive until a full collection.
 * A new `Map` ends that chain. `IdMap` has no such chain, but no order either, and only numbers as keys.
 */
export class RenewedMap<K, V> {
  #map = new Map<K, V>();
  #deletions = 0;

  /** Valid until the next `delete`. */
  get entries(): ReadonlyMap<K, V> {
    return this.#map;
  }

  set(key: K, value: V): void {
    this.#map.set(key, value);
  }

  delete(key: K): void {
    this.#map.delete(key);
    if (++this.#deletions < DELETIONS_MIN + 8 * this.#map.size) return;
    this.#deletions = 0;
    this.#map = new Map(this.#map);
  }
}
