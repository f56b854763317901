import type { PositionRange } from "./group-map.ts";
import { positionOf, POSITIONS } from "./position.ts";

/** The routing keys from `from` up to, but not including, `end`, in the order of UTF-16 code units. */
export interface Span {
  readonly from: string;
  readonly end: string;
}

/** Above every routing key. These begin with a hexadecimal digit, or with "!" in the meta table. */
export const ROUTING_END = "~";
export const ALL_KEYS: Span = { from: "", end: ROUTING_END };

const POSITION_DIGITS = 4;

/** Returns `hhhh/`, with which all routing keys of a position begin. */
function positionPrefix(position: number): string {
  return `${position.toString(16).padStart(POSITION_DIGITS, "0")}/`;
}

/** Returns the bound below `position`. Position 0 includes the keys that have no position. */
export function positionBound(position: number): string {
  return position === 0 ? "" : position === POSITIONS ? ROUTING_END : positionPrefix(position);
}

export function spanOfPositions({ from, end }: PositionRange): Span {
  return { from: positionBound(from), end: positionBound(end) };
}

/** Returns the positions whose prefixes are in `span`. */
export function positionsOfSpan({ from, end }: Span): PositionRange {
  return { from: firstPositionFrom(from), end: firstPositionFrom(end) };
}

function firstPositionFrom(bound: string): number {
  let low = 0;
  for (let high = POSITIONS; low < high;) {
    const middle = (low + high) >>> 1;
    if (positionPrefix(middle) < bound) low = middle + 1;
    else high = middle;
  }
  return low;
}

export function routingKeyOfRoom(key: string): string {
  return positionPrefix(positionOf(key)) + key;
}

export function roomOfRoutingKey(routingKey: string): string {
  return routingKey.slice(POSITION_DIGITS + 1);
}

/** Returns `hhhh/NAME/TENANT/`. An ordered keyspace has the empty tenant. */
export function tenantPrefix(keyspace: string, tenant: string): string {
  return `${routingKeyOfRoom(`${keyspace}/${tenant}`)}/`;
}

/** The keyspace of a log has this before the name of the log. */
export const LOG_KEYSPACES = "log.";

export function spanOfKey(key: string): Span {
  return { from: key, end: `${key}\0` };
}

export function isOneKey({ from, end }: Span): boolean {
  return end.length === from.length + 1 && end.endsWith("\0") && end.startsWith(from);
}

/** The end may be ill-formed UTF-16. `spanField` of `@quorate/machine` can encode it. */
export function spanOfPrefix(prefix: string): Span {
  for (let index = prefix.length - 1; index >= 0; index--) {
    const unit = prefix.charCodeAt(index);
    if (unit < 0xffff) return { from: prefix, end: prefix.slice(0, index) + String.fromCharCode(unit + 1) };
  }
  return { from: prefix, end: ROUTING_END };
}

export function hasKey({ from, end }: Span, key: string): boolean {
  return from <= key && key < end;
}

export function covers(outer: Span, inner: Span): boolean {
  return outer.from <= inner.from && inner.end <= outer.end;
}

export function overlaps(one: Span, other: Span): boolean {
  return one.from < other.end && other.from < one.end;
}

/** Returns the common part of two spans that overlap. */
export function intersect(one: Span, other: Span): Span {
  return { from: one.from > other.from ? one.from : other.from, end: one.end < other.end ? one.end : other.end };
}
