const NO_ITEMS: readonly never[] = [];

/** A queue of items, such as messages or records, for the next `Output` of the engine. */
export class OutputQueue<T> {
  private items: T[] = [];
  length = 0;

  push(item: T): void {
    this.length = this.items.push(item);
  }

  /** Returns the items and empties the queue. The caller owns the returned array. */
  takeAll(): readonly T[] {
    const { items } = this;
    if (items.length === 0) return NO_ITEMS;
    this.items = [];
    this.length = 0;
    return items;
  }
}
