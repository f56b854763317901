/** The idempotency keys, expected ends and latches of appends (log rule 20). */
import { QuorateError } from "@quorate/base";
import {
  type AppendConditions,
  decodeMark,
  encodeMark,
  encodeReceipt,
  type KeyspaceInTransaction,
  LATCH_KEY,
  LATCH_TTL_MS,
  type LatchConditions,
  readReceipt,
  RECEIPT_TTL_MS,
  receiptKey,
} from "@quorate/kv";
import type { CallOptions } from "@quorate/machine";
import { type Place, positionOfPlace } from "./entries.ts";
import { type LatchGuard, type LatchUse, trip } from "./latch.ts";
import type { StoredLog } from "./stored-log.ts";
import { TransactionAppends } from "./transaction-appends.ts";

export interface ExpectedEnd extends Place {
  /** Throws if the position belongs to another log. */
  checkLineage(options: CallOptions): Promise<unknown>;
}

export interface Conditions {
  /** As the nodes store it. */
  readonly idempotencyKey?: string | undefined;
  readonly expectedEnd?: ExpectedEnd | undefined;
  readonly latch?: LatchUse | undefined;
}

export interface NewEntry {
  readonly entry: Uint8Array;
  readonly conditions: Conditions;
}

/** The results of the appends that must not be written, by their offsets in the batch. */
export type Answers = ReadonlyMap<number, number | QuorateError>;

/** Returns null if the batch has none. An append with an expected end is alone in its batch. */
export function conditionsOf(batch: readonly NewEntry[]): AppendConditions | null {
  const { expectedEnd } = batch[0]!.conditions;
  if (expectedEnd === undefined && batch.every(({ conditions }) => conditions.idempotencyKey === undefined))
    return null;
  return {
    idempotencyKeys: batch.map(({ conditions }) => conditions.idempotencyKey ?? ""),
    expectedIndex: expectedEnd?.index ?? null,
    expectedRevision: expectedEnd?.revision ?? null,
  };
}

export function guardOf({ conditions: { latch } }: NewEntry): LatchGuard | undefined {
  return latch === "set" ? undefined : latch;
}

/** Returns null if the batch does not use the latch. A batch has at most one guard. */
export function latchConditionsOf(batch: readonly NewEntry[]): LatchConditions | null {
  const guard = batch.map(guardOf).find((found) => found !== undefined);
  const setsLatch = batch.some(({ conditions }) => conditions.latch === "set");
  return guard === undefined && !setsLatch ? null : { latchMax: guard?.latchMax() ?? null, setsLatch };
}

/** Refuses the appends whose guard has tripped, or trips at `latch`. Returns null if there are none. */
export function checkGuard(batch: readonly NewEntry[], latch: number): Answers | null {
  const guard = batch.map(guardOf).find((found) => found !== undefined);
  if (guard === undefined || (guard.refusal === null && latch <= guard.latchMax())) return null;
  const answers = new Map<number, QuorateError>();
  for (const [offset, entry] of batch.entries()) if (guardOf(entry) === guard) answers.set(offset, trip(guard));
  return answers;
}

/** Returns null if `end` is as expected. */
export function checkEnd({ name }: StoredLog, expected: Place, end: Place): Answers | null {
  if (end.index === expected.index && (expected.revision ?? end.revision) === end.revision) return null;
  const message = `The log ${JSON.stringify(name)} ends at ${positionOfPlace(end)}, and not at the expectedEnd ${positionOfPlace(expected)}, so nothing was appended. Read the new entries, and try again.`;
  return new Map([[0, new QuorateError("REFUSED", message, { outcome: "not-applied", detail: { last: end.index } })]]);
}

/** Writes the whole batch, and returns the index of its last entry. Or writes nothing, and returns why. */
export async function appendInTransaction(
  log: StoredLog,
  keys: KeyspaceInTransaction,
  batch: readonly NewEntry[],
): Promise<number | Answers> {
  const repeated = await findRepeated(log, keys, batch);
  if (repeated.size > 0) return repeated;
  const appends = new TransactionAppends();
  const end = await appends.readEnd(keys);
  const refusal = checkEnd(log, batch[0]!.conditions.expectedEnd ?? end, end);
  if (refusal !== null) return refusal;
  const latch = latchConditionsOf(batch);
  const tripped = latch === null ? null : checkGuard(batch, decodeMark((await keys.get(LATCH_KEY))?.value));
  if (tripped !== null) return tripped;
  if (latch?.setsLatch === true) keys.put(LATCH_KEY, encodeMark(end.index + batch.length), { ttlMs: LATCH_TTL_MS });
  for (const [offset, { entry, conditions }] of batch.entries()) {
    if (conditions.idempotencyKey === undefined) continue;
    const receipt = encodeReceipt(end.index + 1 + offset, entry);
    keys.put(receiptKey(conditions.idempotencyKey), receipt, { ttlMs: RECEIPT_TTL_MS });
  }
  return appends.add(
    keys,
    batch.map(({ entry }) => entry),
  );
}

async function findRepeated(
  { name }: StoredLog,
  keys: KeyspaceInTransaction,
  batch: readonly NewEntry[],
): Promise<Answers> {
  const answers = new Map<number, number | QuorateError>();
  const lookUp = async ({ entry, conditions: { idempotencyKey } }: NewEntry, offset: number): Promise<void> => {
    const receipt = idempotencyKey === undefined ? null : await keys.get(receiptKey(idempotencyKey));
    if (receipt === null) return;
    const { index, isSame } = readReceipt(receipt.value, entry);
    const message = `Entry ${index} of the log ${JSON.stringify(name)} has this idempotencyKey, but another value, so nothing was appended. Repeat the same value, or use a new key.`;
    answers.set(
      offset,
      isSame ? index : new QuorateError("REFUSED", message, { outcome: "not-applied", detail: { index } }),
    );
  };
  await Promise.all(batch.map(lookUp));
  return answers;
}
