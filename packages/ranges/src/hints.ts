import { FIRST_KEYED_GROUP, type GroupMap, initialPositions } from "./group-map.ts";
import { IntervalMap } from "./interval-map.ts";
import { ROUTING_END, type Span, spanOfPositions, spanOfPrefix } from "./span.ts";

/** The machine that stores all keyspaces, and the meta table. Its ranges are not in the group map. */
export const KEYSPACE_MACHINE = "quorate.keyspace";

/** The keys of `KEYSPACE_MACHINE` that hold the meta table. */
export const META_KEYS: Span = { from: "!", end: '"' };

/**
 * Says that `group` owned a span at `revision` of its log; 0 for an initial range. An import raises the
 * revision of its group above that of the source, so the higher of two hints for a key is the newer one.
 */
export interface RangeHint extends Span {
  readonly group: number;
  readonly revision: number;
}

/** Returns the ranges that each machine begins with in a cluster of `count` initial groups. */
export function initialHints(count: number): readonly RangeHint[] {
  return Array.from({ length: count }, (_, index) => {
    const group = FIRST_KEYED_GROUP + index;
    return { ...spanOfPositions(initialPositions(group, count)), group, revision: 0 };
  });
}

/** Returns the ranges of a machine of rooms, in ascending order. */
export function hintsOfMap({ ranges }: GroupMap, machine: string): readonly RangeHint[] {
  const own = ranges.filter((range) => range.machine === machine);
  return (own.length > 0 ? own : ranges.filter((range) => range.machine === "")).map((range) => ({
    ...spanOfPositions(range),
    group: range.group,
    revision: range.epoch > 1 ? range.epoch : 0,
  }));
}

/** Returns the newest of these hints for each key, in ascending order. Of equal revisions, the later one wins. */
export function mergeHints(hints: readonly RangeHint[]): readonly RangeHint[] {
  const merged = new IntervalMap<RangeHint>();
  for (const hint of [...hints].sort((one, other) => one.revision - other.revision)) merged.set(hint, hint);
  return merged.all.map(({ from, end, value }) => ({ from, end, group: value.group, revision: value.revision }));
}

/** Returns all routing keys of the tenant of a key in a keyspace; null for a bound outside of tenants. */
export function tenantOf(key: string): Span | null {
  const prefix = /^[\da-f]{4}\/[^/]+\/[^/]*\//u.exec(key)?.[0];
  return prefix === undefined ? null : spanOfPrefix(prefix);
}

/** Returns a bound for people: a position as four hexadecimal digits, and a key with its tenant. */
export function showBound(bound: string): string {
  if (bound === "") return "start";
  if (bound === ROUTING_END) return "end";
  return bound.replace(/^([\da-f]{4})\/$/u, "$1").replace(/\0$/u, "+");
}
