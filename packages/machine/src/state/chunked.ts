/**
 * A persistent form of a large sealed container, so that a small change does not copy it.
 *
 * 1. `ContainerBuilder` makes a new version of a container. If that has many entries, it is a `Chunked`.
 * 2. The next version shares all chunks that its change does not touch.
 * 3. `expand` builds the plain value for those who need it, such as queries and watchers.
 *
 * Invariants:
 * - No version ever changes, and none refers to an earlier one.
 * - A `Chunked` has the weight, the levels and the order of keys of its plain container.
 * - Each object has one expansion, so shared references survive.
 * - Therefore no result or stored byte shows which form a replica has.
 */
import {
  type ContainerKind,
  factsOfParts,
  hasChunks,
  isKeyedKind,
  isObject,
  Knob,
  partsOf,
  seal,
  sealChunked,
  withParts,
} from "@quorate/base";

/** A container with more entries is chunked. All chunks but the last are at least half full. */
export const CHUNK_ENTRIES_MAX: Knob = /* @__PURE__ */ new Knob("rooms.chunkEntriesMax", 32);
/** An index of the keys costs about as much as this many linear searches. */
const SEARCHES_MAX = 16;

export interface Entries {
  /** Null for lists and sets. */
  readonly keys: readonly unknown[] | null;
  readonly values: readonly unknown[];
}

/** Its keys and values may be decoded at their first use (`chunked-codec.ts`). */
export interface Chunk extends Entries {
  readonly length: number;
  readonly facts: number;
}

/** The versions that have the same keys share it. */
interface KeyIndex {
  searches: number;
  positions: Map<unknown, number> | null;
}

export class Chunked {
  readonly kind: ContainerKind;
  readonly size: number = 0;
  readonly chunks: readonly Chunk[];
  /** The position of the first entry of each chunk. */
  readonly starts: number[] = [];
  readonly index: KeyIndex;

  constructor(kind: ContainerKind, chunks: readonly Chunk[], index: KeyIndex = { searches: 0, positions: null }) {
    this.kind = kind;
    this.chunks = chunks;
    this.index = index;
    for (const { length } of chunks) {
      this.starts.push(this.size);
      this.size += length;
    }
    sealChunked(this, chunks);
  }

  /** Returns the position of a key, a member of a set, or an index of a list; −1 if it is absent. */
  find(key: unknown): number {
    if (this.kind === "list") return Number(key) < this.size ? Number(key) : -1;
    const { index, chunks } = this;
    // `indexOf` does not find NaN.
    if (index.positions === null && (++index.searches > SEARCHES_MAX || Number.isNaN(key)))
      index.positions = new Map(this.keys().map((each, position) => [each, position]));
    if (index.positions !== null) return index.positions.get(key) ?? -1;
    for (let at = 0; at < chunks.length; at++) {
      const chunk = chunks[at]!;
      const offset = (chunk.keys ?? chunk.values).indexOf(key);
      if (offset >= 0) return this.starts[at]! + offset;
    }
    return -1;
  }

  keyAt(position: number): unknown {
    const at = this.chunkAt(position);
    return this.chunks[at]!.keys?.[position - this.starts[at]!];
  }

  valueAt(position: number): unknown {
    const at = this.chunkAt(position);
    return this.chunks[at]!.values[position - this.starts[at]!];
  }

  chunkAt(position: number): number {
    let low = 0;
    for (let high = this.starts.length - 1; low < high;) {
      const middle = (low + high + 1) >>> 1;
      if (this.starts[middle]! <= position) low = middle;
      else high = middle - 1;
    }
    return low;
  }

  /** For a set, these are its members. */
  keys(): readonly unknown[] {
    const keys: unknown[] = [];
    for (const chunk of this.chunks) keys.push(...(chunk.keys ?? chunk.values));
    return keys;
  }

  /** Returns a plain container that is not sealed. Its parts may have chunks. */
  shallowCopy(): object {
    return containerOf(this.kind, entriesOf(this));
  }
}

/** Makes a new version of a sealed container, entry by entry. All values must be sealed. */
export class ContainerBuilder {
  readonly hasKeys: boolean;
  readonly #kind: ContainerKind;
  readonly #old: Chunked | Entries;
  readonly #oldSize: number;
  readonly #chunks: Chunk[] = [];
  /** The entries that are in no chunk yet. */
  #keys: unknown[] = [];
  #values: unknown[] = [];
  #size = 0;
  #hasSameKeys = true;

  constructor(old: object, kind: ContainerKind) {
    this.hasKeys = isKeyedKind(kind);
    this.#kind = kind;
    this.#old = old instanceof Chunked ? old : entriesOf(old);
    this.#oldSize = this.#old instanceof Chunked ? this.#old.size : this.#old.values.length;
  }

  oldValueAt(position: number): unknown {
    return this.#old instanceof Chunked ? this.#old.valueAt(position) : this.#old.values[position];
  }

  /** Appends a run of old entries. */
  keep(from: number, count: number): void {
    if (count === 0) return;
    this.#noteRun(from, count);
    const old = this.#old;
    const end = from + count;
    if (!(old instanceof Chunked)) return this.#copy(old, from, end);
    const entriesMin = CHUNK_ENTRIES_MAX.value / 2;
    for (let at = old.chunkAt(from); at < old.chunks.length && old.starts[at]! < end; at++) {
      const chunk = old.chunks[at]!;
      const start = old.starts[at]!;
      const { length } = chunk;
      const mustMerge = length < entriesMin || (this.#values.length > 0 && this.#values.length < entriesMin);
      if (start < from || start + length > end || mustMerge) {
        this.#copy(chunk, Math.max(0, from - start), Math.min(length, end - start));
      } else {
        this.#flush();
        this.#chunks.push(chunk);
      }
    }
  }

  /** Appends an old entry with a new value. */
  replace(position: number, value: unknown): void {
    this.#noteRun(position, 1);
    const old = this.#old;
    if (this.hasKeys) this.#keys.push(old instanceof Chunked ? old.keyAt(position) : old.keys![position]);
    else this.#hasSameKeys = false;
    this.#values.push(value);
  }

  add(key: unknown, value: unknown): void {
    this.#hasSameKeys = false;
    this.#size++;
    if (this.hasKeys) this.#keys.push(key);
    this.#values.push(value);
  }

  finish(): object {
    if (this.#size <= CHUNK_ENTRIES_MAX.value) return this.finishPlain();
    this.#flush();
    const old = this.#old;
    const sharesIndex = old instanceof Chunked && this.#hasSameKeys && this.#size === old.size;
    return new Chunked(this.#kind, this.#chunks, sharesIndex ? old.index : undefined);
  }

  finishPlain(): object {
    const rest = { keys: this.hasKeys ? this.#keys : null, values: this.#values };
    return sealEntries(this.#kind, this.#chunks.length === 0 ? rest : joinEntries(this.#kind, [...this.#chunks, rest]));
  }

  #noteRun(from: number, count: number): void {
    if (from + count > this.#oldSize) throw new TypeError("a change does not fit its container");
    if (from !== this.#size) this.#hasSameKeys = false;
    this.#size += count;
  }

  #copy({ keys, values }: Entries, from: number, end: number): void {
    for (let at = from; at < end; at++) {
      if (keys !== null) this.#keys.push(keys[at]);
      this.#values.push(values[at]);
    }
  }

  /** Divides the loose entries into chunks of equal size. */
  #flush(): void {
    const { length } = this.#values;
    if (length === 0) return;
    for (let from = 0, left = Math.ceil(length / CHUNK_ENTRIES_MAX.value); left > 0; left--) {
      const end = from + Math.ceil((length - from) / left);
      const keys = this.hasKeys ? this.#keys.slice(from, end) : null;
      const values = this.#values.slice(from, end);
      const facts = factsOfParts(weighedParts(this.#kind, { keys, values }));
      this.#chunks.push({ keys, values, length: values.length, facts });
      from = end;
    }
    this.#keys = [];
    this.#values = [];
  }
}

const expansions = new WeakMap<object, object>();

/** Returns a sealed value without chunks. Any other value is returned as it is. */
export function expand<T>(value: T): T {
  if (!isObject(value) || !hasChunks(value)) return value;
  let plain = expansions.get(value);
  if (plain !== undefined) return plain as T;
  if (value instanceof Chunked) {
    const { keys, values } = entriesOf(value);
    plain = sealEntries(value.kind, { keys: keys?.map(expand) ?? null, values: values.map(expand) });
  } else {
    const parts = partsOf(value).map(expand);
    plain = seal(withParts(value, parts), parts);
  }
  expansions.set(value, plain);
  return plain as T;
}

export function containerKindOf(value: unknown): ContainerKind | null {
  if (!isObject(value)) return null;
  if (Array.isArray(value)) return "list";
  if (Object.getPrototypeOf(value) === Object.prototype) return "object";
  if (value instanceof Chunked) return value.kind;
  return value instanceof Map ? "map" : value instanceof Set ? "set" : null;
}

/** Returns the entries of two containers of one kind, without the `head` first and `tail` last, which they share. */
export function trimSharedChunks(
  old: object,
  next: object,
): { readonly head: number; readonly before: Entries; readonly after: Entries; readonly tail: number } {
  if (!(old instanceof Chunked && next instanceof Chunked))
    return { head: 0, before: entriesOf(old), after: entriesOf(next), tail: 0 };
  const countMax = Math.min(old.chunks.length, next.chunks.length);
  let leading = 0;
  while (leading < countMax && old.chunks[leading] === next.chunks[leading]) leading++;
  let trailing = 0;
  while (leading + trailing < countMax && old.chunks.at(-1 - trailing) === next.chunks.at(-1 - trailing)) trailing++;
  const middleOf = ({ kind, chunks }: Chunked): Entries =>
    joinEntries(kind, chunks.slice(leading, chunks.length - trailing));
  const head = old.starts[leading] ?? old.size;
  const before = middleOf(old);
  return { head, before, after: middleOf(next), tail: old.size - head - before.values.length };
}

export function entriesOf(container: object): Entries {
  if (Array.isArray(container)) return { keys: null, values: container };
  if (container instanceof Chunked) return joinEntries(container.kind, container.chunks);
  if (container instanceof Map) return { keys: [...container.keys()], values: [...container.values()] };
  if (container instanceof Set) return { keys: null, values: [...container] };
  const keys = Object.keys(container);
  if (keys.length <= CHUNK_ENTRIES_MAX.value) return { keys, values: Object.values(container) };
  // For a large object, `Object.values` takes several times as long.
  return { keys, values: keys.map((key) => (container as Record<string, unknown>)[key]) };
}

function joinEntries(kind: ContainerKind, runs: readonly Entries[]): Entries {
  const keys: unknown[] | null = isKeyedKind(kind) ? [] : null;
  const values: unknown[] = [];
  for (const run of runs) {
    for (let at = 0; at < run.values.length; at++) {
      keys?.push(run.keys![at]);
      values.push(run.values[at]);
    }
  }
  return { keys, values };
}

/** The keys of a plain object have no weight. */
function weighedParts(kind: ContainerKind, { keys, values }: Entries): readonly unknown[] {
  return kind === "map" ? keys!.concat(values) : values;
}

export function sealEntries(kind: ContainerKind, entries: Entries): object {
  return seal(containerOf(kind, entries), weighedParts(kind, entries));
}

/** A list is `values` itself. */
function containerOf(kind: ContainerKind, { keys, values }: Entries): object {
  if (keys === null) return kind === "set" ? new Set(values) : values;
  if (kind === "map") {
    const map = new Map<unknown, unknown>();
    for (let at = 0; at < keys.length; at++) map.set(keys[at], values[at]);
    return map;
  }
  const object: Record<string, unknown> = {};
  for (let at = 0; at < keys.length; at++) object[keys[at] as string] = values[at];
  return object;
}
