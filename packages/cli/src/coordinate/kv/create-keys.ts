import { compare, type KvEntry, operation } from "@quorate/kv";

import type { Store } from "./kv-store.ts";

export interface NewKey {
  readonly key: string;
  readonly value: Uint8Array;
  /** 0 if it does not expire. */
  readonly ttlMs: number;
}

/**
 * Writes those of `wanted` that the store lacks. Returns the keys that exist with another value or kind of lifetime.
 * A key that exists as it is wanted is no conflict, so a repeated call gives the same result.
 *
 * @param wanted - must have no key twice.
 */
export async function createKeys(store: Store, wanted: readonly NewKey[], timeoutMs: number): Promise<string[]> {
  const conflicts: string[] = [];
  for (let missing = wanted; missing.length > 0;) {
    const { succeeded } = await store
      .transaction()
      .when(...missing.map(({ key }) => compare.absent(key)))
      .do(...missing.map(({ key, value, ttlMs }) => operation.put(key, value, { ttlMs })))
      .commit({ timeoutMs });
    if (succeeded) break;
    const states = await Promise.all(
      missing.map(async (each) => stateOf(await store.get(each.key, { timeoutMs }), each)),
    );
    conflicts.push(...missing.filter((_, place) => states[place] === "other").map(({ key }) => key));
    missing = missing.filter((_, place) => states[place] === "absent");
  }
  return conflicts;
}

/** The time that is left cannot be compared, because it began at the earlier import. */
function stateOf(stored: KvEntry | null, { value, ttlMs }: NewKey): "absent" | "same" | "other" {
  if (stored === null) return "absent";
  const hasSameLifetime = stored.session === 0 && (stored.expiresAtMs === 0) === (ttlMs === 0);
  return hasSameLifetime && Buffer.compare(stored.value, value) === 0 ? "same" : "other";
}
