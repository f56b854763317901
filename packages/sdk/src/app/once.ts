/** Implements the option `idempotencyKey` of `transact`. */
import { decodeCbor, encodeCbor, reasonOf } from "@quorate/base";
import type { KeyspaceInTransaction } from "@quorate/kv";
import { misuse } from "../transactions/arguments.ts";

export const ONCE_TTL_MS = 86_400_000;

/** Calls `run`, and stores its result in the same transaction. If any of `places` has a result already, returns that one. */
export async function runOnce<T>(
  places: readonly KeyspaceInTransaction[],
  key: string,
  run: () => T | Promise<T>,
): Promise<T> {
  const entries = await Promise.all(places.map((place) => place.get(key)));
  const stored = entries.find((entry) => entry !== null) ?? null;
  if (stored !== null) return decodeCbor(new Uint8Array(stored.value)) as T;
  const result = await run();
  const bytes = encodeResult(result);
  for (const place of places) place.put(key, bytes, { ttlMs: ONCE_TTL_MS });
  return result;
}

function encodeResult(result: unknown): Uint8Array {
  try {
    return encodeCbor(result);
  } catch (error) {
    throw misuse(`transact: with an idempotencyKey, the result must be plain data. ${reasonOf(error)}`);
  }
}
