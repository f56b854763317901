import { isObject } from "@quorate/base";
import type { ChunkedContainer } from "./contract.ts";
import { type Container, isIndex } from "./copy-value.ts";

/** A copy is cheaper once a call has changed more entries than both this count and this share. */
const CHANGES_MAX = { count: 16, share: 1 / 16 };

/**
 * The changes that one call has made to a chunked container. It has the methods of a `Map` and a `Set`, whatever the
 * kind of the container. The keys of a list are its property names, including `length`.
 */
export class Overlay {
  readonly stored: ChunkedContainer;
  /** Stored keys only. One that is also in `writes` was added again, which changes its place in the order. */
  readonly removed: Set<unknown> = new Set();
  readonly writes: Map<unknown, unknown> = new Map();
  size: number;
  readonly #isList: boolean;
  /** One access looks up its key several times. */
  #lastKey: unknown = NaN;
  #lastPosition = -1;

  constructor(stored: ChunkedContainer) {
    this.stored = stored;
    this.size = stored.size;
    this.#isList = stored.kind === "list";
  }

  has(key: unknown): boolean {
    return this.#isLength(key) || this.writes.has(key) || this.#find(key) >= 0;
  }

  get(key: unknown): unknown {
    if (this.#isLength(key)) return this.size;
    if (this.writes.has(key)) return this.writes.get(key);
    const position = this.#find(key);
    return position < 0 ? undefined : this.stored.valueAt(position);
  }

  /** Whether it can record a change at `key`. A list must not get a hole, and cannot record a removal. */
  accepts(key: unknown): boolean {
    const changes = this.writes.size + this.removed.size;
    if (changes > CHANGES_MAX.count && changes > CHANGES_MAX.share * this.size) return false;
    if (this.#isList) return isIndex(key) && Number(key) <= this.size;
    return !isObject(key) && typeof key !== "symbol";
  }

  set(key: unknown, value: unknown): void {
    if (!this.has(key)) this.size++;
    this.writes.set(key, value);
  }

  add(member: unknown): void {
    this.set(member, undefined);
  }

  /** The key must be present. */
  delete(key: unknown): true {
    if (this.#find(key) >= 0) this.removed.add(key);
    this.writes.delete(key);
    this.size--;
    return true;
  }

  /** Repeats the changes in a copy of the stored container. */
  applyTo(copy: Container): void {
    for (const key of this.removed) {
      if (copy instanceof Map || copy instanceof Set) copy.delete(key);
      else Reflect.deleteProperty(copy, key as string);
    }
    for (const [key, value] of this.writes) {
      if (copy instanceof Map) copy.set(key, value);
      else if (copy instanceof Set) copy.add(key);
      else Reflect.set(copy, key as string, value);
    }
  }

  #isLength(key: unknown): boolean {
    return this.#isList && key === "length";
  }

  #find(key: unknown): number {
    if (this.removed.size > 0 && this.removed.has(key)) return -1;
    if (key !== this.#lastKey) {
      this.#lastKey = key;
      this.#lastPosition = this.#isList && !isIndex(key) ? -1 : this.stored.find(key);
    }
    return this.#lastPosition;
  }
}
