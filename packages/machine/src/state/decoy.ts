import {
  contentsOf,
  describePath,
  type HandOut,
  hasBytes,
  isDatePrototype,
  isObject,
  isPersistentMap,
  isSealedMap,
  keyOfPart,
  mapOf,
  partsOf,
  viewOf,
  withParts,
} from "@quorate/base";
import { ObjectMap } from "./object-map.ts";

/** `bytes` copies only the typed arrays and the objects that contain them. `bytes-and-views` also shows the rest by views. */
export type Copied = "all" | "bytes" | "bytes-and-views";

/** The copy of one object, and what it contained when it was handed out. */
interface Copy {
  readonly object: object;
  /** Null unless it is a plain object. */
  readonly keys: readonly string[] | null;
  readonly parts: readonly unknown[];
}

/**
 * A copy of a sealed state that a reducer gets in its place, so that a change can be noticed and does
 * no harm. Freezing is not enough: typed arrays cannot be frozen, and outside of strict mode an
 * assignment to a frozen object is ignored in silence. For a few objects, a copy is faster than a view.
 */
export class Decoy<State> {
  readonly state: State;
  /** The sealed original of each copied object. */
  readonly originals: ObjectMap<object | null> = new ObjectMap();
  readonly #copies = new ObjectMap<Copy>();
  readonly #copied: Copied;
  readonly #handOut: HandOut | null;

  /** @param handOut - guards the values that are read from a `PersistentMap`, in place of freezing them. Entries are never copied. */
  constructor(state: State, copied: Copied, handOut: HandOut | null = null) {
    this.#handOut = handOut;
    this.#copied = copied;
    this.state = this.#copy(state) as State;
  }

  /** @throws TypeError if the function `name` has changed the copy. */
  requireUnchanged(name: string, root: string = "state"): void {
    for (let entry = this.#copies.first; entry !== null; entry = entry.next) {
      const original = entry.key;
      if (isUnchanged(entry.value, original)) continue;
      const place = root + describePath(this.#pathTo(original));
      throw new TypeError(`"${name}" changed ${place} in place. A state is read-only: copy it, and change the copy.`);
    }
  }

  #copy(value: unknown): unknown {
    if (!isObject(value)) return value;
    if (this.#copied !== "all" && !hasBytes(value)) return this.#copied === "bytes" ? value : viewOf(value);
    // A map refuses changes by itself.
    if (this.#handOut === null && isSealedMap(value)) return value;
    const known = this.#copies.get(value);
    if (known !== undefined) return known.object;
    const isPlain = Object.getPrototypeOf(value) === Object.prototype;
    const copy = isPlain ? this.#copyFields(value as Record<string, unknown>) : this.#copyParts(value);
    this.#copies.add(value, copy);
    this.originals.add(copy.object, value);
    return copy.object;
  }

  #copyFields(original: Record<string, unknown>): Copy {
    const keys = Object.keys(original);
    const object: Record<string, unknown> = {};
    const parts = Object.values(original);
    for (let index = 0; index < keys.length; index++) object[keys[index]!] = parts[index] = this.#copy(parts[index]);
    return { object, keys, parts };
  }

  #copyParts(original: object): Copy {
    if (isPersistentMap(original))
      return { object: mapOf(contentsOf(original), this.#handOut!), keys: null, parts: [] };
    const parts = partsOf(original);
    for (let index = 0; index < parts.length; index++) parts[index] = this.#copy(parts[index]);
    return { object: withParts(original, parts.slice()), keys: null, parts };
  }

  #pathTo(original: object): unknown[] {
    const path: unknown[] = [];
    let child = original;
    // Parts were copied before the objects that contain them.
    for (let entry = this.#copies.first; entry !== null; entry = entry.next) {
      const parent = entry.key;
      const index = partsOf(parent).indexOf(child);
      if (index < 0) continue;
      path.unshift(keyOfPart(parent, index));
      child = parent;
    }
    return path;
  }
}

function isUnchanged({ object, keys, parts }: Copy, original: object): boolean {
  const prototype: unknown = Object.getPrototypeOf(original);
  if (Object.getPrototypeOf(object) !== prototype) return false;
  if (keys !== null) return isSameList(Object.keys(object), keys) && isSameList(Object.values(object), parts);
  if (isPersistentMap(original)) return true;
  if (ArrayBuffer.isView(original)) return hasSameBytes(object as ArrayBufferView, original);
  // An assignment such as `list[key] = value` adds a property. `Object.keys` would make a string of each index.
  if (Array.isArray(object)) return Object.values(object).length === parts.length && isSameList(object, parts);
  if (Object.keys(object).length > 0) return false;
  if (isDatePrototype(prototype)) return (object as Date).getTime() === (original as Date).getTime();
  return isSameList(partsOf(object), parts);
}

function isSameList(one: readonly unknown[], other: readonly unknown[]): boolean {
  if (one.length !== other.length) return false;
  for (let index = 0; index < one.length; index++) if (!Object.is(one[index], other[index])) return false;
  return true;
}

function hasSameBytes(one: ArrayBufferView, other: ArrayBufferView): boolean {
  const length = other.byteLength;
  if (one.byteLength !== length) return false;
  if (length === 0) return true;
  const left = new DataView(one.buffer, one.byteOffset, length);
  const right = new DataView(other.buffer, other.byteOffset, length);
  let at = 0;
  for (; at + 4 <= length; at += 4) if (left.getInt32(at, true) !== right.getInt32(at, true)) return false;
  for (; at < length; at++) if (left.getUint8(at) !== right.getUint8(at)) return false;
  return true;
}
