/** Smallest number of places in a table. */
const PLACES_MIN = 8;
/**
 * A table of up to this many places never shrinks. A typical table stores the requests that wait
 * for a reply. It is almost empty after many replies have arrived at once, and soon fills again.
 * Without this limit, it would shrink and grow each time. It covers a full window of one session.
 */
const NEVER_SHRINK_PLACES_MAX = 2_048;
/** 2^32 divided by the golden ratio. Multiplying by it spreads consecutive ids over the table. */
const SPREAD = 0x9e3779b1;

/**
 * A map from whole numbers to values that are deleted soon, such as requests that wait for a reply.
 *
 * It exists for speed. While entries are added and deleted, a `Map` or `Set` replaces its internal
 * table again and again. V8 frees many of the old tables only in a full garbage collection. Until
 * then, they keep deleted entries in memory. With a `Map`, garbage collection therefore took more
 * time than any other part of a put.
 *
 * This map deletes in place: it is a hash table with linear probing, in which at most half of the
 * places are in use. It replaces its table only when it grows or shrinks.
 */
export class IdMap<V extends object | number> {
  size = 0;
  #ids: number[] = [];
  /** The value at each place; undefined if the place is free. */
  #values: (V | undefined)[] = [];
  /** The table has 2^(32 − #shift) places. */
  #shift = 0;

  constructor() {
    this.#allocate(PLACES_MIN);
  }

  get(id: number): V | undefined {
    return this.#values[this.#placeOf(id)];
  }

  has(id: number): boolean {
    return this.#values[this.#placeOf(id)] !== undefined;
  }

  set(id: number, value: V): void {
    const place = this.#placeOf(id);
    const isNew = this.#values[place] === undefined;
    this.#ids[place] = id;
    this.#values[place] = value;
    if (!isNew) return;
    this.size += 1;
    if (this.size * 2 > this.#values.length) this.#resize(this.#values.length * 2);
  }

  /** Deletes the entry for `id`. Returns its value; undefined if there was none. */
  delete(id: number): V | undefined {
    const ids = this.#ids;
    const values = this.#values;
    const placeMask = values.length - 1;
    let free = this.#placeOf(id);
    const deleted = values[free];
    if (deleted === undefined) return undefined;
    // A search for an id begins at its first place, and stops at the first free place. If the
    // place `free` stayed empty, a search could stop there and miss an entry behind it. So move the
    // next such entry to `free`. The old place of that entry is then free, so continue from there
    // in the same way.
    for (let place = (free + 1) & placeMask; values[place] !== undefined; place = (place + 1) & placeMask) {
      const firstPlace = Math.imul(ids[place]!, SPREAD) >>> this.#shift;
      const distanceFromFirstPlace = (place - firstPlace) & placeMask;
      if (distanceFromFirstPlace < ((place - free) & placeMask)) continue;
      ids[free] = ids[place]!;
      values[free] = values[place];
      free = place;
    }
    values[free] = undefined;
    this.size -= 1;
    if (values.length > NEVER_SHRINK_PLACES_MAX && this.size * 8 < values.length) this.#resize(values.length / 2);
    return deleted;
  }

  clear(): void {
    this.size = 0;
    this.#allocate(PLACES_MIN);
  }

  /** Returns the entries in ascending order of ids. Later changes of the map do not affect them. */
  entries(): (readonly [id: number, value: V])[] {
    const entries: (readonly [number, V])[] = [];
    for (const [place, value] of this.#values.entries())
      if (value !== undefined) entries.push([this.#ids[place]!, value]);
    return entries.sort(([one], [other]) => one - other);
  }

  /** Returns the values in ascending order of their ids. */
  values(): V[] {
    return this.entries().map(([, value]) => value);
  }

  /** Returns the place of `id`, or the free place at which it must be inserted. */
  #placeOf(id: number): number {
    const ids = this.#ids;
    const values = this.#values;
    const placeMask = values.length - 1;
    let place = Math.imul(id, SPREAD) >>> this.#shift;
    while (values[place] !== undefined && ids[place] !== id) place = (place + 1) & placeMask;
    return place;
  }

  #allocate(places: number): void {
    this.#ids = new Array<number>(places).fill(0);
    this.#values = new Array<V | undefined>(places).fill(undefined);
    this.#shift = 1 + Math.clz32(places);
  }

  #resize(places: number): void {
    const ids = this.#ids;
    const values = this.#values;
    this.#allocate(places);
    for (const [index, value] of values.entries()) {
      if (value === undefined) continue;
      const place = this.#placeOf(ids[index]!);
      this.#ids[place] = ids[index]!;
      this.#values[place] = value;
    }
  }
}
