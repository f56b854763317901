/** Up to this many keys are searched in the list. */
const LIST_LENGTH_MAX = 24;

export interface ObjectEntry<Value> {
  readonly key: object;
  value: Value;
  next: ObjectEntry<Value> | null;
}

/**
 * A map by object identity, in order of insertion. It lives for one step and usually has a few keys. Searching them takes less
 * time than giving new objects a hash. They form a linked list, because the first `push` to an array allocates 17 slots.
 */
export class ObjectMap<Value> {
  first: ObjectEntry<Value> | null = null;
  #last: ObjectEntry<Value> | null = null;
  #size = 0;
  #index: Map<object, ObjectEntry<Value>> | null = null;

  get(key: object): Value | undefined {
    if (this.#index !== null) return this.#index.get(key)?.value;
    for (let entry = this.first; entry !== null; entry = entry.next) if (entry.key === key) return entry.value;
    return undefined;
  }

  /** Adds a key that the map does not have. */
  add(key: object, value: Value): ObjectEntry<Value> {
    const added: ObjectEntry<Value> = { key, value, next: null };
    if (this.#last === null) this.first = added;
    else this.#last.next = added;
    this.#last = added;
    if (this.#index !== null) this.#index.set(key, added);
    else if (++this.#size > LIST_LENGTH_MAX) {
      const index = new Map<object, ObjectEntry<Value>>();
      for (let entry = this.first; entry !== null; entry = entry.next) index.set(entry.key, entry);
      this.#index = index;
    }
    return added;
  }
}
