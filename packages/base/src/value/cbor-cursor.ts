/** Finds the containers in encoded bytes and weighs their entries, without creating the values. */
import {
  ARRAY,
  BYTES,
  EXPLICIT_MAP_TAG,
  MAP,
  NEGATIVE_BIGINT_TAG,
  SET_TAG,
  SPECIAL_VALUE_TAG,
  TAG,
  TEXT,
} from "./cbor-types.ts";
import { isAscii } from "./scan.ts";
import { HAS_BYTES, OBJECT_WEIGHT, pack, VALUE_WEIGHT } from "./sealed.ts";

export type ContainerKind = "list" | "set" | "object" | "map";

const FALSE = 0xf4;
const TRUE = 0xf5;

export function isKeyedKind(kind: ContainerKind): boolean {
  return kind === "object" || kind === "map";
}

/** Returns the bytes that `encodeCbor` writes before the entries of a container. */
export function encodeContainerHead(kind: ContainerKind, size: number): Uint8Array {
  const tag = kind === "set" ? headOf(TAG, SET_TAG) : kind === "map" ? headOf(TAG, EXPLICIT_MAP_TAG) : [];
  return new Uint8Array([...tag, ...headOf(isKeyedKind(kind) ? MAP : ARRAY, size)]);
}

/** See RFC 8949, section 3. A `Uint8Array` keeps the lowest byte of each number. */
function headOf(major: number, argument: number): number[] {
  const first = major << 5;
  if (argument < 24) return [first | argument];
  if (argument < 0x100) return [first | 24, argument];
  if (argument < 0x10000) return [first | 25, argument >>> 8, argument];
  return [first | 26, argument >>> 24, argument >>> 16, argument >>> 8, argument];
}

/** The bytes must come from `encodeCbor`. Unlike `scanValue`, it does not validate them. */
export class CborCursor {
  position = 0;
  readonly #bytes: Uint8Array;
  readonly #view: DataView;
  /** The number in the last head, for example the length of a text. */
  #argument = 0;
  #weight = 0;
  #flags = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  }

  /** Moves to the first entry of a container. At any other value, it stays, and returns null. */
  enterContainer(): { readonly kind: ContainerKind; readonly size: number } | null {
    const start = this.position;
    const major = this.#readHead();
    const argument = this.#argument;
    if (major === ARRAY || major === MAP) return { kind: major === MAP ? "object" : "list", size: argument };
    if (major === TAG && (argument === SET_TAG || argument === EXPLICIT_MAP_TAG))
      return { kind: this.#readHead() === MAP ? "map" : "set", size: this.#argument };
    this.position = start;
    return null;
  }

  skipValue(): void {
    for (let left = 1; left > 0; left--) {
      const major = this.#readHead();
      if (major === TEXT || major === BYTES) this.position += this.#argument;
      else if (major === ARRAY) left += this.#argument;
      else if (major === MAP) left += 2 * this.#argument;
      else if (major === TAG) left++;
    }
  }

  /** Skips entries of a container, and returns the `factsOfParts` that they have once they are decoded. */
  measureEntries(kind: ContainerKind, count: number): number {
    this.#weight = 0;
    this.#flags = 0;
    const levels = this.#measureParts(kind === "map" ? 2 * count : count, kind === "object");
    return pack(this.#weight, this.#flags, levels);
  }

  /** Returns the levels of their container. The names in a plain object have no weight. */
  #measureParts(count: number, hasNames: boolean): number {
    let levels = 0;
    this.#weight += count * VALUE_WEIGHT;
    for (let left = count; left > 0; left--) {
      if (hasNames) this.skipValue();
      const major = this.#readHead();
      if (major === TEXT) this.#weight += this.#measureText();
      else if (major >= BYTES && major <= TAG) levels = Math.max(levels, this.#measureObject(major, 0));
    }
    return levels + 1;
  }

  /** Continues after a head. Returns the levels of the value, which are 0 if it is no object after all. */
  #measureObject(major: number, tag: number): number {
    const argument = this.#argument;
    if (major === TAG && !this.#isPrimitive(argument)) return this.#measureObject(this.#readHead(), argument);
    if (major === TAG) {
      this.skipValue();
      return 0;
    }
    this.#weight += OBJECT_WEIGHT;
    if (tag === EXPLICIT_MAP_TAG) return this.#measureParts(2 * argument, false);
    if (major === ARRAY || major === MAP) return this.#measureParts(argument, major === MAP);
    if (major === BYTES) {
      this.#weight += argument;
      this.#flags = HAS_BYTES;
      this.position += argument;
    }
    return 1;
  }

  /** Whether the value after this tag is a bigint, NaN or −0. */
  #isPrimitive(tag: number): boolean {
    const next = this.#bytes[this.position];
    return tag <= NEGATIVE_BIGINT_TAG || (tag === SPECIAL_VALUE_TAG && (next === FALSE || next === TRUE));
  }

  /** Continues after a head. Returns the length in UTF-16. */
  #measureText(): number {
    const start = this.position;
    const end = start + this.#argument;
    this.position = end;
    if (isAscii(this.#view, start, end)) return end - start;
    let length = 0;
    for (let at = start; at < end; at++) {
      const byte = this.#bytes[at]!;
      const isContinuation = (byte & 0xc0) === 0x80;
      if (!isContinuation) length += byte >= 0xf0 ? 2 : 1;
    }
    return length;
  }

  /** Returns the major type. No size or tag has eight bytes, so it skips such an argument. */
  #readHead(): number {
    const view = this.#view;
    const first = view.getUint8(this.position++);
    const info = first & 0x1f;
    if (info < 24) this.#argument = info;
    else {
      if (info === 24) this.#argument = view.getUint8(this.position);
      else if (info === 25) this.#argument = view.getUint16(this.position);
      else if (info === 26) this.#argument = view.getUint32(this.position);
      this.position += 1 << (info - 24);
    }
    return first >>> 5;
  }
}
