/**
 * A sealed object is a frozen part of a state that Quorate created itself, and that has only sealed
 * parts. No constant of the application is ever sealed. So which parts of a state are identical depends
 * on the log alone, not on when this replica last decoded the state.
 */
import { freezeContainer } from "./freeze.ts";
import { isObject } from "./parts.ts";

/** A subclass adds its fields to the object that this constructor returns. */
class Given {
  constructor(object: object) {
    return object;
  }
}

/**
 * Gives a sealed object a private field, which no other code can see or copy. It holds the weight,
 * whether the object contains a typed array, and its levels, packed into one number. A `WeakMap` takes
 * several times as long, and keeps its table after the objects are gone.
 */
class Facts extends Given {
  readonly #packed: number;

  constructor(object: object, packed: number) {
    super(object);
    this.#packed = packed;
  }

  /** Returns 0 if `object` is not sealed. */
  static of(object: object): number {
    return #packed in object ? object.#packed : 0;
  }
}

const HAS_BYTES = 128;
const WEIGHT_UNIT = 256;
/** Shared parts count once for each reference, so weights can grow exponentially. */
const WEIGHT_MAX = 2 ** 40;
export const VALUE_WEIGHT = 8;
const OBJECT_WEIGHT = 32;

/** Seals a new object. Its `parts` must be sealed. */
export function seal(object: object, parts: readonly unknown[]): object {
  const isBytes = ArrayBuffer.isView(object);
  let weight = OBJECT_WEIGHT + (isBytes ? object.byteLength : 0);
  let bytesFlag = isBytes ? HAS_BYTES : 0;
  let levels = 0;
  for (const part of parts) {
    weight += VALUE_WEIGHT;
    if (typeof part === "string") weight += part.length;
    else if (isObject(part)) {
      const packed = Facts.of(part);
      weight += Math.floor(packed / WEIGHT_UNIT);
      bytesFlag |= packed & HAS_BYTES;
      levels = Math.max(levels, packed & (HAS_BYTES - 1));
    }
  }
  new Facts(object, Math.min(weight, WEIGHT_MAX) * WEIGHT_UNIT + bytesFlag + levels + 1);
  if (!isBytes) freezeContainer(object);
  return object;
}

export function isSealed(object: object): boolean {
  return Facts.of(object) !== 0;
}

/** Returns the nesting depth of a sealed object, which is at least 1; 0 for any other object. */
export function levelsOf(object: object): number {
  return Facts.of(object) & (HAS_BYTES - 1);
}

/** Whether a sealed object is or contains a typed array, which cannot be frozen. */
export function hasBytes(object: object): boolean {
  return (Facts.of(object) & HAS_BYTES) !== 0;
}

/** Returns the rough size of a sealed value in bytes. It is the same on every replica. */
export function weightOf(value: unknown): number {
  if (isObject(value)) return Math.floor(Facts.of(value) / WEIGHT_UNIT);
  return VALUE_WEIGHT + (typeof value === "string" ? value.length : 0);
}
