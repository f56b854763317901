import { isObject } from "./parts.ts";

/**
 * The key of the method that returns the `MapContents` of a `PersistentMap`. A process may have several copies of this
 * package, so the class cannot identify a map. A release that stores entries in another form needs another key.
 */
export const MAP_CONTENTS: unique symbol = /* @__PURE__ */ Symbol.for("quorate.map-contents.1");

export type AnyMap = Iterable<[key: unknown, value: unknown]> & { readonly [MAP_CONTENTS]: () => unknown };

export function isPersistentMap(value: unknown): value is AnyMap {
  return isObject(value) && MAP_CONTENTS in value;
}
