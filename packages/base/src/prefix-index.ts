/**
 * Finds the items whose prefix begins a key. A search costs one lookup for each length that a prefix has, however many
 * items there are.
 */
export class PrefixIndex<T> {
  readonly #byLength = new Map<number, Map<string, Set<T>>>();

  get isEmpty(): boolean {
    return this.#byLength.size === 0;
  }

  add(prefix: string, item: T): void {
    const byPrefix = this.#byLength.getOrInsertComputed(prefix.length, () => new Map());
    byPrefix.getOrInsertComputed(prefix, () => new Set()).add(item);
  }

  delete(prefix: string, item: T): void {
    const byPrefix = this.#byLength.get(prefix.length);
    const items = byPrefix?.get(prefix);
    if (items?.delete(item) !== true || items.size > 0) return;
    byPrefix!.delete(prefix);
    if (byPrefix!.size === 0) this.#byLength.delete(prefix.length);
  }

  forEachOf(key: string, visit: (item: T) => void): void {
    for (const [length, byPrefix] of this.#byLength)
      if (length <= key.length) byPrefix.get(key.slice(0, length))?.forEach(visit);
  }

  forEach(visit: (item: T) => void): void {
    for (const byPrefix of this.#byLength.values()) for (const items of byPrefix.values()) items.forEach(visit);
  }
}
