/** Up to this many keys are searched in a list. */
const LIST_LENGTH_MAX = 24;

/**
 * A map by object identity, in order of insertion. It lives for one step and usually has a few keys.
 * Searching them takes less time than giving new objects a hash.
 */
export class ObjectMap<Value> {
  readonly keys: object[] = [];
  readonly values: Value[] = [];
  #indexes: Map<object, number> | null = null;

  get(key: object): Value | undefined {
    const index = this.#indexes === null ? this.keys.indexOf(key) : (this.#indexes.get(key) ?? -1);
    return index < 0 ? undefined : this.values[index];
  }

  /** Adds a key that the map does not have. Returns its index. */
  add(key: object, value: Value): number {
    const index = this.keys.push(key) - 1;
    this.values.push(value);
    if (this.#indexes !== null) this.#indexes.set(key, index);
    else if (index === LIST_LENGTH_MAX) this.#indexes = new Map(this.keys.map((each, place) => [each, place]));
    return index;
  }
}
