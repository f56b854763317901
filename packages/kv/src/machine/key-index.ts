/**
 * The keys are spread over 64 maps, by the highest 6 bits of their hash. When a map grows, JavaScript
 * copies all its entries. With a single map of a million keys, one step of the log would have to wait
 * for this copy. And a map with more than 8 million keys may refuse new ones.
 */
const HASH_BITS = 6;
/** The initial value and the factor of the hash function FNV-1a, for 32 bits. */
const FNV_OFFSET = 0x811c_9dc5;
const FNV_PRIME = 0x0100_0193;

/** An unordered map with string keys, for fast lookup. */
export class KeyIndex<V> {
  readonly #maps: readonly Map<string, V>[] = Array.from({ length: 2 ** HASH_BITS }, () => new Map<string, V>());

  get size(): number {
    return this.#maps.reduce((sum, { size }) => sum + size, 0);
  }

  get(key: string): V | undefined {
    return this.#selectMap(key).get(key);
  }

  set(key: string, value: V): void {
    this.#selectMap(key).set(key, value);
  }

  delete(key: string): void {
    this.#selectMap(key).delete(key);
  }

  #selectMap(key: string): Map<string, V> {
    let hash = FNV_OFFSET;
    for (let index = 0; index < key.length; index++) hash = Math.imul(hash ^ key.charCodeAt(index), FNV_PRIME);
    return this.#maps[hash >>> (32 - HASH_BITS)] as Map<string, V>;
  }
}
