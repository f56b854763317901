import { decodeTuple, encodeTuple, expectInt, expectNumber, expectText } from "@quorate/base";
import { WIRE_VERSION } from "./tags.ts";

/**
 * Thrown for a frame that violates the protocol. The receiver then closes the connection, and sends
 * the message of this error as the reason.
 */
export class BadFrame extends Error {
  /**
   * `version`: the frame comes from a program with another version of the protocol. `bytes`: the
   * frame is invalid.
   */
  readonly kind: "bytes" | "version";

  constructor(why: string, kind: "bytes" | "version" = "bytes", cause?: unknown) {
    super(why, { cause });
    this.name = "BadFrame";
    this.kind = kind;
  }
}

/**
 * One item of a frame, for example a request. The tag is a number that stands for the kind of the
 * item. The fields of a received item are not checked yet.
 */
export type Item = readonly [tag: number, ...fields: unknown[]];

/** The highest possible id of a group. */
export const GROUP_MAX: number = 2 ** 32 - 1;

/** Limits on the content of a frame. */
export const FRAME_LIMITS: {
  /** Maximum number of items in one frame. */
  readonly itemsMax: number;
  /** Maximum number of log entries in one accept, learn or promise message. */
  readonly entriesMax: number;
  /** Maximum length of a name, an endpoint or a credential, in characters. */
  readonly nameLengthMax: number;
  /** Maximum length of an error message or another text for people, in characters. */
  readonly messageLengthMax: number;
  /** Maximum number of fields in a status. */
  readonly statusFieldsMax: number;
  /** Maximum number of groups in a `leaders` frame, which names the leader of each group. */
  readonly leadersMax: number;
} = {
  itemsMax: 1 << 20,
  entriesMax: 1 << 16,
  nameLengthMax: 512,
  messageLengthMax: 8192,
  statusFieldsMax: 1024,
  leadersMax: 1 << 16,
};

/**
 * Decodes a frame, and returns the result of `read` for its items. Byte strings in the items are
 * copies, so keeping one does not retain the whole frame in memory.
 *
 * @param read - converts the items. If it throws a `TypeError`, the frame is invalid.
 * @param decode - `decodePooledTuple` is faster, but only for byte strings that no user gets and no cache keeps.
 * @throws BadFrame for an invalid frame.
 */
export function decodeFrame<T>(
  bytes: Uint8Array,
  read: (items: readonly Item[]) => T,
  decode: typeof decodeTuple = decodeTuple,
): T {
  const items = decodeItems(bytes, decode);
  try {
    return read(items);
  } catch (cause) {
    throw cause instanceof TypeError ? new BadFrame(cause.message, "bytes", cause) : cause;
  }
}

function decodeItems(bytes: Uint8Array, decode: typeof decodeTuple): readonly Item[] {
  let value: unknown;
  try {
    value = decode(bytes);
  } catch (cause) {
    throw new BadFrame(cause instanceof Error ? cause.message : "not CBOR", "bytes", cause);
  }
  if (!Array.isArray(value) || value.length === 0)
    throw new BadFrame("a frame is an array that begins with its version");
  const frame = value as unknown[];
  if (frame[0] !== WIRE_VERSION) {
    throw new BadFrame(`version ${String(frame[0])} is not spoken here, version ${WIRE_VERSION} is`, "version");
  }
  if (frame.length - 1 > FRAME_LIMITS.itemsMax)
    throw new BadFrame(`more than ${FRAME_LIMITS.itemsMax} items in a frame`);
  frame.shift();
  for (const item of frame) {
    if (!Array.isArray(item) || typeof item[0] !== "number")
      throw new BadFrame("an item is an array that begins with its tag");
  }
  return frame as unknown as readonly Item[];
}

/** Encodes a frame from items. */
export function encodeFrame(items: readonly Item[]): Uint8Array {
  return encodeTuple([WIRE_VERSION, ...items]);
}

const frameHeads: Uint8Array[] = [];

/** Returns the first bytes of a frame with `count` items: the CBOR array header and the version. */
export function encodeFrameHead(count: number): Uint8Array {
  const cachedHead = frameHeads[count];
  if (cachedHead !== undefined) return cachedHead;
  const length = count + 1;
  const head =
    length < 24
      ? Uint8Array.of(0x80 | length, WIRE_VERSION)
      : length < 0x100
        ? Uint8Array.of(0x98, length, WIRE_VERSION)
        : length < 0x10000
          ? Uint8Array.of(0x99, length >>> 8, length, WIRE_VERSION)
          : Uint8Array.of(0x9a, length >>> 24, length >>> 16, length >>> 8, length, WIRE_VERSION);
  if (count < 256) frameHeads[count] = head;
  return head;
}

/** Checks that the item has exactly `length` elements, its tag included. */
export function checkItemSize(item: Item, length: number): void {
  if (item.length !== length) throw new BadFrame(`tag ${item[0]} has ${length - 1} fields, got ${item.length - 1}`);
}

/** Expects an integer from 0 to 2^53 − 1. */
export function readNatural(value: unknown): number {
  if (Number.isSafeInteger(value) && (value as number) > 0) return value as number;
  return expectInt(value, 0, Number.MAX_SAFE_INTEGER);
}

/** Expects a number from 0 to 2^53 − 1, with or without a fraction. */
export function readMilliseconds(value: unknown): number {
  return expectNumber(value, 0, Number.MAX_SAFE_INTEGER);
}

/** Expects a text of at most `lengthMax` characters. */
export function readText(value: unknown, lengthMax: number = FRAME_LIMITS.nameLengthMax): string {
  return expectText(value, lengthMax);
}

/**
 * Returns a text for people in a form that `readText(…, messageLengthMax)` accepts. Cuts it to the
 * maximum length. Replaces each half of a surrogate pair with U+FFFD, because UTF-8 cannot
 * represent it. The cut can cause one, and so can the data of a user in the text.
 *
 * Every encoder must pass such texts through this function, since any client can make one too long.
 */
export function fitMessage(text: string): string {
  return text.slice(0, FRAME_LIMITS.messageLengthMax).replace(/[\uD800-\uDFFF]/gu, "\uFFFD");
}

/** Expects an index into `words`, and returns the word at that index. */
export function readWord<const T extends readonly string[]>(value: unknown, words: T): T[number] {
  return words[expectInt(value, 0, words.length - 1)]!;
}

/** Expects any number but NaN. */
export function readNumber(value: unknown): number {
  if (typeof value !== "number" || Number.isNaN(value)) throw new BadFrame("expected a number");
  return value;
}
