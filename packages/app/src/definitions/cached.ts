import { argument } from "@quorate/base";
import { ambient, repeatably } from "../runtime/ambient.ts";

const ENTRIES_MAX = 1_000;
const KEY_TYPES = ["string", "number", "bigint", "boolean", "undefined"];

/** An object could hold the data of a room, and would never be found again. */
const checkKey: argument.ArgumentRule = (value) =>
  value === null || KEY_TYPES.includes(typeof value) ? "" : "a string, number, bigint, boolean or null";

/**
 * Declares a cache for a deployed application. Call it at the top level of a file. The returned function remembers the
 * results of `compute` for the last 1,000 keys that it has computed. All rooms share them, so do not change a result.
 *
 * @param compute - a pure function of one primitive value, or of none. It cannot use the clock or random numbers.
 * @example
 * ```ts
 * import { cached, room } from "quorate";
 *
 * const formatOf = cached((currency: string) => new Intl.NumberFormat("en", { style: "currency", currency }));
 *
 * export const accounts = room({
 *   name: "accounts",
 *   state: { cents: 0 },
 *   methods: { show: (c, currency: string) => formatOf(currency).format(c.state.cents / 100) },
 * });
 * ```
 */
export function cached<Key extends [key?: string | number | bigint | boolean | null], Result>(
  compute: (...key: Key) => Result,
): (...key: Key) => Result {
  argument.checkArguments("cached", { compute: argument.callback }, arguments);
  const entries = new Map<unknown, Result>();
  return (...given) => {
    argument.checkArguments("a cached function", { key: checkKey }, given);
    const [key] = given;
    if (!entries.has(key)) {
      const result = repeatably(() => compute(...given));
      if (entries.size >= ENTRIES_MAX) entries.delete(entries.keys().next().value);
      entries.set(key, result);
      ambient().call?.undoOnFailure(() => entries.delete(key));
    }
    const result = entries.get(key) as Result;
    ambient().call?.watchCached(result);
    return result;
  };
}
