/**
 * A client can send the tag of a bigint without bytes, or that of a set without a list, although `encodeCbor` never does.
 * Release 0.8.0 accepts most such values, so its logs may contain them. cbor-x refuses them, so they
 * get a tag of ours, which decodes them as that release does.
 */
import { concatenate } from "../concatenate.ts";
import { ARRAY, MISUSED_TAG, POSITIVE_BIGINT_TAG, SET_TAG } from "./cbor-types.ts";

/** The head of a tag whose number follows in two bytes. */
const TAG_HEAD = 0xd9;
const PAIR_HEAD = Uint8Array.of(TAG_HEAD, MISUSED_TAG >> 8, MISUSED_TAG & 0xff, (ARRAY << 5) | 2);

/**
 * Replaces each misused tag by a `MISUSED_TAG` whose content is `[tag, content]`.
 *
 * @param heads - the positions of those tags, in their order.
 */
export function wrapMisusedTags(bytes: Uint8Array, heads: readonly number[]): Uint8Array {
  const parts: Uint8Array[] = [];
  let copiedTo = 0;
  for (const head of heads) {
    // Without its major type, the head of a tag is its number.
    parts.push(bytes.subarray(copiedTo, head), PAIR_HEAD, Uint8Array.of(bytes[head]! & 0x1f));
    copiedTo = head + 1;
  }
  return concatenate([...parts, bytes.subarray(copiedTo)]);
}

/** `tag` is a bigint if it takes eight bytes. `content` may be any value, and some throw. */
export function decodeMisusedTag([tag, content]: readonly [number | bigint, Uint8Array]): unknown {
  if (Number(tag) === SET_TAG) return new Set(content);
  let value = 0n;
  for (let index = 0; index < content.byteLength; index++) value = BigInt(content[index]!) + (value << 8n);
  return Number(tag) === POSITIVE_BIGINT_TAG ? value : -1n - value;
}
