import sortedBtree from "sorted-btree";

/**
 * An ordered map whose `clone()` takes constant time: both maps share the nodes of one tree, and
 * copy a node only before they change it.
 */
export interface SortedMap<K, V> {
  readonly size: number;
  get(key: K): V | undefined;
  set(key: K, value: V): unknown;
  delete(key: K): boolean;
  /** Returns the lowest key; undefined if the map is empty. */
  minKey(): K | undefined;
  /** Returns the lowest key above `key`. */
  nextHigherKey(key: K): K | undefined;
  /** Returns the pair of `key`, or else of the highest key below it. */
  getPairOrNextLower(key: K): [K, V] | undefined;
  keys(): IterableIterator<K>;
  values(): IterableIterator<V>;
  /**
   * Yields the pairs in ascending order, from `lowest` on.
   *
   * @param reused - an array that the iterator fills and yields again for each pair, to save
   * memory. Copy what you keep.
   */
  entries(lowest?: K, reused?: (K | V)[]): IterableIterator<[K, V]>;
  /**
   * Yields the pairs in descending order, from `highest` on. With `skipHighest`, the pair of
   * `highest` itself is left out.
   */
  entriesReversed(highest?: K, reused?: (K | V)[], skipHighest?: boolean): IterableIterator<[K, V]>;
  clone(): SortedMap<K, V>;
  /** Returns a map with the same keys, without comparing any. */
  mapValues<R>(map: (value: V) => R): SortedMap<K, R>;
}

/**
 * Compares strings by UTF-16 code units, as `<` does. Unlike the sort order of a locale, this order
 * is the same on every platform.
 */
export function compareKeys(left: string, right: string): number {
  // Unlike a second ordering, a test for equality mostly ends at the lengths.
  return left < right ? -1 : left === right ? 0 : 1;
}

/** Creates an empty map that is ordered by `compare`. */
export function createSortedMap<K, V>(compare: (left: K, right: K) => number): SortedMap<K, V> {
  return new sortedBtree.default<K, V>(undefined, compare);
}
