import { requireUtf8 } from "../utf8.ts";
import { startsWithMark, type TextPlace } from "./byte-order-mark.ts";
import {
  ARRAY,
  BYTES,
  EXPLICIT_MAP_TAG,
  MAP,
  NEGATIVE_BIGINT_TAG,
  PERSISTENT_MAP_TAG,
  POSITIVE_BIGINT_TAG,
  SET_TAG,
  SIMPLE,
  SPECIAL_VALUE_TAG,
  TAG,
  TEXT,
  VALUE_DEPTH_MAX,
} from "./cbor-types.ts";
import { BIGINT_BITS_MAX } from "./flaws.ts";

/**
 * The only tags that a value may contain: those of bigints, sets, maps, typed arrays and special
 * values. cbor-x also supports tags that are dangerous in hostile input: some create instances of
 * classes by name, and some refer to other parts of the input.
 */
const ALLOWED_TAGS: ReadonlySet<number> = new Set([
  POSITIVE_BIGINT_TAG,
  NEGATIVE_BIGINT_TAG,
  // Typed arrays (RFC 8746).
  ...Array.from({ length: 24 }, (_none, index) => 64 + index),
  SET_TAG,
  EXPLICIT_MAP_TAG,
  SPECIAL_VALUE_TAG,
  PERSISTENT_MAP_TAG,
]);

interface Findings {
  /** The texts that begin with a byte order mark. */
  readonly markedTexts: readonly TextPlace[];
  /** The number of `PersistentMap`s. Their pages are not checked. */
  readonly mapCount: number;
  /** The positions of the tags of bigints and sets whose content has another type than `encodeCbor` gives it. */
  readonly misusedTags: readonly number[];
}

/**
 * Checks encoded bytes before cbor-x decodes them. Hostile input can then neither exhaust the stack
 * nor use features of CBOR that `encodeCbor` does not use.
 *
 * @param view - a view of `bytes`, of which the value takes the first `length`.
 * @throws TypeError that says what is wrong.
 */
export function scanValue(bytes: Uint8Array, view: DataView, length: number): Findings {
  const scan = new Scan(bytes, view, length);
  const end = scan.checkItem(0, 0);
  if (end !== length) throw malformedValueError(`${length - end} bytes follow the value`);
  return scan;
}

/** Up to this length, a loop finds out faster than `requireUtf8` that a text is ASCII. */
const LOOP_BYTES_MAX = 256;

class Scan {
  readonly markedTexts: TextPlace[] = [];
  mapCount = 0;
  readonly misusedTags: number[] = [];
  readonly #bytes: Uint8Array;
  readonly #view: DataView;
  readonly #length: number;
  /**
   * The results of `#readHead`. `#argument` is the number in the head of the current CBOR item, for
   * example the length of a text. `#position` is the position of the first byte after the head.
   */
  #argument = 0;
  #position = 0;

  constructor(bytes: Uint8Array, view: DataView, length: number) {
    this.#bytes = bytes;
    this.#view = view;
    this.#length = length;
  }

  /**
   * Checks the item that begins at `from`, and returns the position after it. `tag` is the tag
   * right before the item; 0 if there is none.
   */
  checkItem(from: number, depth: number, tag: number = 0): number {
    const major = this.#readHead(from);
    const argument = this.#argument;
    let position = this.#position;
    switch (major) {
      case BYTES:
      case TEXT:
        if ((tag === POSITIVE_BIGINT_TAG || tag === NEGATIVE_BIGINT_TAG) && argument > BIGINT_BITS_MAX / 8 + 1)
          throw malformedValueError("a bigint that is too long");
        if (argument > this.#length - position) throw malformedValueError("it ends too early");
        if (major === TEXT && (argument > LOOP_BYTES_MAX || !isAscii(this.#view, position, position + argument)))
          this.#checkText(from, position, argument);
        return position + argument;
      case ARRAY:
      case MAP: {
        const itemCount = major === MAP ? argument * 2 : argument;
        if (depth >= VALUE_DEPTH_MAX) throw malformedValueError(`more than ${VALUE_DEPTH_MAX} levels`);
        if (itemCount > this.#length - position) throw malformedValueError("it ends too early");
        const isObject = major === MAP && tag !== EXPLICIT_MAP_TAG;
        for (let index = 0; index < itemCount; index++) {
          if (isObject && index % 2 === 0 && position < this.#length && this.#bytes[position]! >>> 5 !== TEXT)
            throw malformedValueError("an object with a key that is not a string");
          position = this.checkItem(position, depth + 1);
        }
        return position;
      }
      case TAG:
        if (tag !== 0 || !ALLOWED_TAGS.has(argument)) throw malformedValueError(`tag ${argument}`);
        if (argument === PERSISTENT_MAP_TAG) {
          if (this.#readHead(position) !== BYTES) throw malformedValueError("a PersistentMap without pages");
          this.mapCount++;
        }
        if (isMisused(argument, this.#bytes[position]! >>> 5)) this.misusedTags.push(from);
        return this.checkItem(position, depth, argument);
      default:
        return position;
    }
  }

  /**
   * Throws for invalid UTF-8. Decoders replace invalid bytes in different ways, so replicas could end
   * up with different texts.
   */
  #checkText(head: number, start: number, length: number): void {
    const text = this.#bytes.subarray(start, start + length);
    requireUtf8(text);
    if (startsWithMark(text)) this.markedTexts.push({ head, start, length });
  }

  /** Reads the head at `from` into `#argument` and `#position`, and returns the major type. */
  #readHead(from: number): number {
    if (from >= this.#length) throw malformedValueError("it ends too early");
    const first = this.#bytes[from]!;
    const major = first >>> 5;
    const info = first & 0x1f;
    const size = info < 24 ? 0 : 1 << (info - 24);
    if (info > 27 || (major === SIMPLE && info !== 27 && (info < 20 || info > 23)))
      throw malformedValueError(`byte ${first}`);
    if (from + 1 + size > this.#length) throw malformedValueError("it ends too early");
    let argument = info < 24 ? info : 0;
    for (let index = 1; index <= size; index++) argument = argument * 0x100 + this.#bytes[from + index]!;
    this.#argument = argument;
    this.#position = from + 1 + size;
    return major;
  }
}

function isMisused(tag: number, contentMajor: number): boolean {
  if (tag === SET_TAG) return contentMajor !== ARRAY;
  return (tag === POSITIVE_BIGINT_TAG || tag === NEGATIVE_BIGINT_TAG) && contentMajor !== BYTES;
}

export function isAscii(view: DataView, from: number, end: number): boolean {
  let bits = 0;
  let at = from;
  for (; at + 8 <= end; at += 8) bits |= view.getInt32(at, true) | view.getInt32(at + 4, true);
  for (; at < end; at++) bits |= view.getUint8(at);
  return (bits & 0x80808080) === 0;
}

function malformedValueError(what: string): TypeError {
  return new TypeError(`Cannot decode a value: ${what}.`);
}
