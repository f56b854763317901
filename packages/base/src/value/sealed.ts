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
 * whether the object contains a typed array, chunks or maps, and its levels, packed into one number. A `WeakMap` takes
 * several times as long, and keeps its table after the objects are gone.
 */
class Facts extends Given {
  /** Few objects get an attachment, so it takes no field of its own. */
  #packed: number | Attachment;

  constructor(object: object, packed: number) {
    super(object);
    this.#packed = packed;
  }

  /** Returns 0 if `object` is not sealed. */
  static of(object: object): number {
    if (!(#packed in object)) return 0;
    const packed = object.#packed;
    return typeof packed === "number" ? packed : packed.facts;
  }

  static attachmentOf(object: object): Attachment | null {
    return #packed in object && typeof object.#packed !== "number" ? object.#packed : null;
  }

  static attach(sealed: object, attachment: Attachment): void {
    attachment.facts = Facts.of(sealed);
    (sealed as Facts).#packed = attachment;
  }
}

/** What a sealed object keeps for `viewOf`. */
export interface Attachment {
  readonly view: object;
  /** Whether the object is a `Map` or `Set`, or contains one. */
  hasCollections: boolean;
  /** `attach` sets it. */
  facts: number;
}

export function attachmentOf(object: object): Attachment | null {
  return Facts.attachmentOf(object);
}

export function attach(sealed: object, attachment: Attachment): void {
  Facts.attach(sealed, attachment);
}

export const HAS_BYTES = 128;
const HAS_CHUNKS = 256;
const HAS_MAPS = 512;
const FLAGS = HAS_BYTES | HAS_CHUNKS | HAS_MAPS;
const WEIGHT_UNIT = 1024;
/** Shared parts count once for each reference, so weights can grow exponentially. */
const WEIGHT_MAX = 2 ** 40;
export const VALUE_WEIGHT = 8;
export const OBJECT_WEIGHT = 32;

/** Seals a new object. Its `parts` must be sealed. */
export function seal(object: object, parts: readonly unknown[]): object {
  if (ArrayBuffer.isView(object)) return new Facts(object, pack(OBJECT_WEIGHT + object.byteLength, HAS_BYTES, 1));
  new Facts(object, factsOfParts(parts, OBJECT_WEIGHT));
  freezeContainer(object);
  return object;
}

/** Seals a new `PersistentMap`. Its entries are not among its parts. */
export function sealAsMap(object: object, contentWeight: number): void {
  new Facts(object, pack(OBJECT_WEIGHT + contentWeight, HAS_MAPS, 1));
}

/** Returns what `parts` contribute to the facts of their container. */
export function factsOfParts(parts: readonly unknown[], ownWeight: number = 0): number {
  let weight = ownWeight;
  let flags = 0;
  let levels = 0;
  for (const part of parts) {
    weight += VALUE_WEIGHT;
    if (typeof part === "string") weight += part.length;
    else if (isObject(part)) {
      const packed = Facts.of(part);
      weight += Math.floor(packed / WEIGHT_UNIT);
      flags |= packed & FLAGS;
      levels = Math.max(levels, packed & (HAS_BYTES - 1));
    }
  }
  return pack(weight, flags, levels + 1);
}

/** Seals an object that stands for a container. Each chunk has the `factsOfParts` of some of the parts. */
export function sealChunked(object: object, chunks: readonly { readonly facts: number }[]): void {
  let weight = OBJECT_WEIGHT;
  let flags = HAS_CHUNKS;
  let levels = 1;
  for (const { facts } of chunks) {
    weight += Math.floor(facts / WEIGHT_UNIT);
    flags |= facts & FLAGS;
    levels = Math.max(levels, facts & (HAS_BYTES - 1));
  }
  new Facts(object, pack(weight, flags, levels));
}

export function pack(weight: number, flags: number, levels: number): number {
  return Math.min(weight, WEIGHT_MAX) * WEIGHT_UNIT + flags + levels;
}

/** Whether a sealed object is or contains one from `sealChunked`. */
export function hasChunks(object: object): boolean {
  return (Facts.of(object) & HAS_CHUNKS) !== 0;
}

/** Whether a sealed value is or contains a `PersistentMap`. */
export function hasMaps(value: unknown): boolean {
  return isObject(value) && (Facts.of(value) & HAS_MAPS) !== 0;
}

export function isSealedMap(object: object): boolean {
  return (Facts.of(object) & (WEIGHT_UNIT - 1)) === HAS_MAPS + 1;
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
