import { describePath } from "../value/flaws.ts";
import { isDatePrototype } from "../value/special-value.ts";
import { ObjectMap } from "./object-map.ts";
import { isObject, keyOfPart, partsOf, withParts } from "./parts.ts";
import { hasBytes } from "./sealed.ts";

type Fields = Record<string, unknown>;

/** `bytes` copies only the typed arrays and the objects that contain them. */
export type Copied = "all" | "bytes";

/**
 * A copy of a sealed state that a reducer gets in its place, so that a change can be noticed and does
 * no harm. Freezing is not enough: typed arrays cannot be frozen, and outside of strict mode an
 * assignment to a frozen object is ignored in silence. Proxies would break `structuredClone(state)`.
 */
export class Decoy<State> {
  readonly state: State;
  /** The sealed original of each copied object. */
  readonly originals: ObjectMap<object | null> = new ObjectMap();
  readonly #copies = new ObjectMap<object>();
  readonly #copied: Copied;

  constructor(state: State, copied: Copied) {
    this.#copied = copied;
    this.state = this.#copy(state) as State;
  }

  /** @throws TypeError if the function `name` has changed the copy. */
  requireUnchanged(name: string): void {
    const { keys: originals, values: copies } = this.#copies;
    for (let index = 0; index < copies.length; index++) {
      const original = originals[index]!;
      if (this.#isUnchanged(copies[index]!, original)) continue;
      const place = `state${describePath(this.#pathTo(original))}`;
      throw new TypeError(`"${name}" changed ${place} in place. A state is read-only: copy it, and change the copy.`);
    }
  }

  #copy(value: unknown): unknown {
    if (!isObject(value) || (this.#copied === "bytes" && !hasBytes(value))) return value;
    let copy = this.#copies.get(value);
    if (copy !== undefined) return copy;
    if (Object.getPrototypeOf(value) === Object.prototype) {
      const fields: Fields = (copy = { ...value });
      for (const key of Object.keys(fields)) if (isObject(fields[key])) fields[key] = this.#copy(fields[key]);
    } else {
      const parts = partsOf(value);
      for (let index = 0; index < parts.length; index++) parts[index] = this.#copy(parts[index]);
      copy = withParts(value, parts);
    }
    this.#copies.add(value, copy);
    this.originals.add(copy, value);
    return copy;
  }

  #isUnchanged(copy: object, original: object): boolean {
    const prototype: unknown = Object.getPrototypeOf(original);
    if (Object.getPrototypeOf(copy) !== prototype) return false;
    if (prototype === Object.prototype) return this.#hasSameFields(copy as Fields, original as Fields);
    if (ArrayBuffer.isView(original)) return hasSameBytes(copy as ArrayBufferView, original);
    // An assignment such as `map[key] = value` adds a property.
    if (Object.keys(copy).length !== (Array.isArray(original) ? original.length : 0)) return false;
    if (isDatePrototype(prototype)) return (copy as Date).getTime() === (original as Date).getTime();
    const [parts, before] = [partsOf(copy), partsOf(original)];
    return parts.length === before.length && before.every((part, index) => this.#standsFor(parts[index], part));
  }

  #hasSameFields(copy: Fields, original: Fields): boolean {
    const keys = Object.keys(original);
    let count = 0;
    for (const key of Object.keys(copy))
      if (key !== keys[count++] || !this.#standsFor(copy[key], original[key])) return false;
    return count === keys.length;
  }

  #standsFor(part: unknown, original: unknown): boolean {
    return Object.is(part, isObject(original) ? (this.#copies.get(original) ?? original) : original);
  }

  #pathTo(original: object): unknown[] {
    const path: unknown[] = [];
    let child = original;
    // Parts were copied before the objects that contain them.
    for (const parent of this.#copies.keys) {
      const index = partsOf(parent).indexOf(child);
      if (index < 0) continue;
      path.unshift(keyOfPart(parent, index));
      child = parent;
    }
    return path;
  }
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
