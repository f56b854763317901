/**
 * Implements the options `idempotencyKey` and `request` of `transact`.
 *
 * Invariants:
 * - The key holds only the result.
 * - The digest of the request has a key of its own. It is written in the same transaction, with the same lifetime.
 * - A result without a digest, as stored before 0.9.0, matches every request.
 */
import { decodeCbor, encodeCbor, reasonOf, refusalFields, sameBytes } from "@quorate/base";
import type { KeyspaceInTransaction } from "@quorate/kv";
import { refusedError, withSortedFields } from "@quorate/machine";
import { digestBytes } from "../hash-text.ts";
import { misuse } from "../transactions/arguments.ts";
import { requestKeyOf, storedKeyOf } from "./idempotency-key.ts";
import type { TransactOptions } from "./transaction.ts";

export const ONCE_TTL_MS = 86_400_000;

const OTHER_REQUEST =
  "an earlier transaction with this idempotencyKey was applied with another request. Repeat it unchanged, or use a new key for a new operation";
const REQUEST_EXAMPLE = '{ idempotencyKey, request: ["refund", orderId, cents] }';

export interface Once {
  readonly key: string;
  readonly requestDigest: Uint8Array;
}

/** Returns null for a transaction without a key. The caller has checked the key. */
export function onceOf({ idempotencyKey, request }: TransactOptions): Once | null {
  if (idempotencyKey === undefined) return null;
  if (request === undefined || request === null || request === "")
    throw misuse(
      `transact: with an idempotencyKey, the option request must describe the operation, as in ${REQUEST_EXAMPLE}. The key is then refused for any other request.`,
    );
  return { key: storedKeyOf(idempotencyKey)!, requestDigest: digestRequest(request) };
}

/** Calls `run`, and stores its result in the same transaction. If any of `places` has a result already, returns that one. */
export async function runOnce<T>(
  places: readonly KeyspaceInTransaction[],
  { key, requestDigest }: Once,
  run: () => T | Promise<T>,
): Promise<T> {
  const entries = await Promise.all(places.map((place) => place.get(key)));
  const found = entries.findIndex((entry) => entry !== null);
  if (found >= 0) {
    const first = await places[found]!.get(requestKeyOf(key));
    if (first !== null && !sameBytes(first.value, requestDigest))
      throw refusedError(refusalFields(OTHER_REQUEST), "The transaction", {
        outcome: "not-applied",
        reason: "key-reused",
      });
    return decodeCbor(new Uint8Array(entries[found]!.value)) as T;
  }
  const result = await run();
  const bytes = encodeResult(result);
  for (const place of places) {
    place.put(key, bytes, { ttlMs: ONCE_TTL_MS });
    place.put(requestKeyOf(key), requestDigest, { ttlMs: ONCE_TTL_MS });
  }
  return result;
}

function digestRequest(request: unknown): Uint8Array {
  try {
    // The first encoding refuses a cycle, in which sorting would not end.
    return digestBytes(encodeCbor(withSortedFields(decodeCbor(encodeCbor(request)))));
  } catch (error) {
    throw misuse(`transact: request must be plain data, as in ${REQUEST_EXAMPLE}. ${reasonOf(error)}`);
  }
}

function encodeResult(result: unknown): Uint8Array {
  try {
    return encodeCbor(result);
  } catch (error) {
    throw misuse(`transact: with an idempotencyKey, the result must be plain data. ${reasonOf(error)}`);
  }
}
