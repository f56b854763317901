/** The idempotency keys and expected ends of appends (log rule 20). */
import { QuorateError } from "@quorate/base";
import {
  type AppendConditions,
  encodeReceipt,
  type KeyspaceInTransaction,
  readReceipt,
  RECEIPT_TTL_MS,
  receiptKey,
} from "@quorate/kv";
import type { CallOptions } from "@quorate/machine";
import { type Place, positionOfPlace } from "./entries.ts";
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

/** Returns null if `end` is as expected. */
export function checkEnd({ name }: StoredLog, expected: Place, end: Place): Answers | null {
  if (end.index === expected.index && (expected.revision ?? end.revision) === end.revision) return null;
  const message = `The log ${JSON.stringify(name)} ends at ${positionOfPlace(end)}, and not at the expectedEnd ${positionOfPlace(expected)}, so nothing was appended. Read the new entries, and try again.`;
  return new Map([[0, new QuorateError("REFUSED", "not-applied", message, { last: end.index })]]);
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
    answers.set(offset, isSame ? index : new QuorateError("REFUSED", "not-applied", message, { index }));
  };
  await Promise.all(batch.map(lookUp));
  return answers;
}
