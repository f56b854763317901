/** Implements the option `idempotencyKey` of `transact`. */
import { decodeCbor, encodeCbor, reasonOf } from "@quorate/base";
import type { KeyspaceInTransaction } from "@quorate/kv";
import { misuse } from "../transactions/arguments.ts";

/** Has the result of each transaction with an `idempotencyKey`, under that key. */
export const ONCE_KEYSPACE = "quorate.once";
export const ONCE_TTL_MS = 86_400_000;

/** Calls `run`, and stores its result in the same transaction. If a result is stored already, returns that one. */
export async function runOnce<T>(results: KeyspaceInTransaction, key: string, run: () => T | Promise<T>): Promise<T> {
  const stored = await results.get(key);
  if (stored !== null) return decodeCbor(new Uint8Array(stored.value)) as T;
  const result = await run();
  results.put(key, encodeResult(result), { ttlMs: ONCE_TTL_MS });
  return result;
}

function encodeResult(result: unknown): Uint8Array {
  try {
    return encodeCbor(result);
  } catch (error) {
    throw misuse(`transact: with an idempotencyKey, the result must be plain data. ${reasonOf(error)}`);
  }
}
