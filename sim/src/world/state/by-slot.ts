/** A map from slots to values. It uses an array, because most slots have a value. */
export class BySlot<T> {
  readonly #values: (T | undefined)[] = [];

  get(slot: number): T | undefined {
    return slot < this.#values.length ? this.#values[slot] : undefined;
  }

  set(slot: number, value: T): void {
    // Fill the gap before this slot. V8 accesses arrays with holes more slowly.
    while (this.#values.length < slot) this.#values.push(undefined);
    this.#values[slot] = value;
  }

  delete(slot: number): void {
    if (slot < this.#values.length) this.#values[slot] = undefined;
  }

  clear(): void {
    this.#values.length = 0;
  }

  /** Iterates over the values in the order of slots. */
  *[Symbol.iterator](): IterableIterator<readonly [slot: number, value: T]> {
    for (let slot = 0; slot < this.#values.length; slot++) {
      const value = this.#values[slot];
      if (value !== undefined) yield [slot, value];
    }
  }
}
