import type { SortedMap } from "@quorate/base";
import {
  FLAG_COUNT_ONLY,
  FLAG_DESCENDING,
  FLAG_KEYS_ONLY,
  type KeyRange,
  type KeyTuple,
  type RangeDone,
} from "./command.ts";
import { type KeyState, toKeyTuple, countBytes } from "./key-state.ts";
import type { KvLimits } from "./limits.ts";

/**
 * Returns the first string after all strings that start with `prefix`, or an empty string if there
 * is none. The result may be ill-formed UTF-16, so it must not be sent or stored.
 */
export function findPrefixEnd(prefix: string): string {
  for (let length = prefix.length; length > 0; length -= 1) {
    const last = prefix.charCodeAt(length - 1);
    if (last < 0xffff) return prefix.slice(0, length - 1) + String.fromCharCode(last + 1);
  }
  return "";
}

/** A range from `from` up to but excluding `end`. An empty `end` is the end of the store. */
export interface Bounds {
  readonly from: string;
  readonly end: string;
}

export function toBounds({ kind, from, end }: KeyRange): Bounds {
  if (kind === "key") return { from, end: from + "\0" };
  return { from, end: kind === "prefix" ? findPrefixEnd(from) : end };
}

/** Returns the part of `bounds` that follows `after` in the given order; all of it if `after` is empty. */
export function boundsAfter({ from, end }: Bounds, after: string, descending: boolean): Bounds {
  if (after === "") return { from, end };
  if (descending) return { from, end: end === "" || after < end ? after : end };
  return { from: after >= from ? `${after}\0` : from, end };
}

/** Returns a text with which all keys within the bounds begin. */
export function findCommonPrefix({ from, end }: Bounds): string {
  let length = 0;
  while (length < from.length && from[length] === end[length]) length++;
  // etcd's clients ask for a prefix in this way.
  return length === from.length - 1 && end === findPrefixEnd(from) ? from : from.slice(0, length);
}

export function isInBounds(bounds: Bounds, key: string): boolean {
  return key >= bounds.from && (bounds.end === "" || key < bounds.end);
}

/**
 * Yields the entries of `map` within `bounds`, in ascending or descending order. If `after` is not
 * empty, only the keys that follow it in this order are included. Every entry is yielded in the
 * same array, so the caller must not keep it.
 */
export function* entriesIn<V>(
  map: SortedMap<string, V>,
  bounds: Bounds,
  after: string,
  descending: boolean,
): Generator<[string, V], void, undefined> {
  if (descending) {
    const exclusiveEnd = after !== "" && (bounds.end === "" || after < bounds.end) ? after : bounds.end;
    for (const pair of map.entriesReversed(exclusiveEnd === "" ? undefined : exclusiveEnd, [], true)) {
      if (exclusiveEnd !== "" && pair[0] >= exclusiveEnd) continue;
      if (pair[0] < bounds.from) return;
      yield pair;
    }
    return;
  }
  const exclusiveStart = after !== "" && after >= bounds.from ? after : "";
  for (const pair of map.entries(exclusiveStart === "" ? bounds.from : exclusiveStart, [])) {
    if (bounds.end !== "" && pair[0] >= bounds.end) return;
    if (exclusiveStart !== "" && pair[0] === exclusiveStart) continue;
    yield pair;
  }
}

/**
 * Collects one page of `states`. The page ends after `limit` keys, when it is full, or at the end
 * of the range.
 */
export function collectPage(states: Iterable<KeyState>, limit: number, flags: number, limits: KvLimits): RangeDone {
  const isCountOnly = (flags & FLAG_COUNT_ONLY) !== 0;
  const hasValues = (flags & FLAG_KEYS_ONLY) === 0;
  const pageMax = isCountOnly ? limits.countKeysMax : limits.pageKeysMax;
  const keysMax = limit === 0 ? pageMax : Math.min(limit, pageMax);
  const entries: KeyTuple[] = [];
  let count = 0;
  let bytes = 0;
  let lastKey = "";
  for (const state of states) {
    const { key } = state;
    const size = isCountOnly ? 0 : hasValues ? countBytes(state) : key.length;
    if (count === keysMax || (count > 0 && bytes + size > limits.pageBytesMax)) {
      return { kind: "range", entries, count, next: lastKey };
    }
    if (!isCountOnly) entries.push(toKeyTuple(state, hasValues));
    count += 1;
    bytes += size;
    lastKey = key;
  }
  return { kind: "range", entries, count, next: "" };
}

export function isDescending(flags: number): boolean {
  return (flags & FLAG_DESCENDING) !== 0;
}
