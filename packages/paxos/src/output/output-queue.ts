const NO_ITEMS: readonly never[] = [];

/** A queue of items, such as messages or records, for the next `Output` of the engine. */
export class OutputQueue<T> {
  private items: T[] = [];

  get length(): number {
    return this.items.length;
  }

  push(item: T): void {
    this.items.push(item);
  }

  /** Returns the items and empties the queue. The caller owns the returned array. */
  takeAll(): readonly T[] {
    const { items } = this;
    if (items.length === 0) return NO_ITEMS;
    this.items = [];
    return items;
  }
}
