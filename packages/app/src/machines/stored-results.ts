/**
 * Applies a call with an idempotency key at most once (deploy rule 30).
 *
 * 1. The leader runs the method as usual, and wraps the run record with the keys of its result rows (`result-rows.ts` in
 *    `keyed`).
 * 2. If the result is there, the log answers with it, and discards the run record.
 * 3. Otherwise it applies the run record and stores the result, in one step.
 *
 * Invariants:
 * - A failed call stores nothing.
 * - A row has the shape of a deployed room without a timer.
 */
import { checkBytes, checkText, checkTuple, encodeCbor, isObject, REUSED_KEY } from "@quorate/base";
import { DEPLOYED_RESULTS, KEY_LENGTH_MAX, type ResultUsage, type StoredResult } from "@quorate/keyed";
import { checksumOf, refuse, SEALED_STATES, type SideRow, withSortedFields } from "@quorate/machine";
import { type RunRecord, runRecordCodec, type UploadedRunRecord } from "../run-records/run-record.ts";
import type { StoredRoom } from "../runtime/contract.ts";
import type { AppCall } from "./app-messages.ts";

/** The first version of the log that takes an idempotency key. */
export const ONCE_LOG_VERSION = 7;
export const RESULT_ROWS: string = DEPLOYED_RESULTS.prefix;

/** `call` names the room, the method and the idempotency key. `resultKey` has only a checksum of it. */
type Once = readonly [resultKey: string, usageKey: string, call: string, inputChecksum: string];

/** The keys are stored, so they must not change. In the log, the run record in `outcome` is encoded. */
export interface OnceRunRecord {
  readonly once: Once;
  readonly outcome: RunRecord | UploadedRunRecord;
}

const checkKey = checkText(KEY_LENGTH_MAX);
const checkOnce = checkTuple(checkKey, checkKey, checkText(Infinity), checkText(Infinity));
const checkRunRecordBytes = checkBytes(Infinity);

export function isOnceRunRecord(command: unknown): command is OnceRunRecord {
  return isObject(command) && "once" in command;
}

export function checkOnceRunRecord({
  once,
  outcome: record,
}: Readonly<Record<keyof OnceRunRecord, unknown>>): OnceRunRecord {
  return { once: checkOnce(once), outcome: runRecordCodec.decode(checkRunRecordBytes(record)) };
}

const NO_KEYS: readonly string[] = [];

export function sideRowsOf(command: unknown): readonly string[] {
  if (!isOnceRunRecord(command) || !Array.isArray(command.once)) return NO_KEYS;
  const [resultKey, usageKey] = command.once as readonly unknown[];
  if (typeof resultKey !== "string" || typeof usageKey !== "string") return NO_KEYS;
  return DEPLOYED_RESULTS.allKeysOf([resultKey, usageKey]);
}

/** Returns the keys of the rows that may have the result of a call. */
export function resultKeysOf(resultKey: string): readonly string[] {
  return DEPLOYED_RESULTS.resultKeysOf(resultKey);
}

export function describeOnce(room: string, [method, input, , idempotencyKey]: AppCall): Once {
  const call = JSON.stringify([room, method, idempotencyKey]);
  return [...DEPLOYED_RESULTS.keysOf(room, call), call, checksumOf(encodeCbor(withSortedFields(input)))];
}

/** Returns the result in the row of `once`. Refuses the call unless it is a repetition. */
export function repeatResult([, , call, inputChecksum]: Once, row: StoredRoom): Uint8Array {
  const [firstCall, firstChecksum, result] = row.state as StoredResult;
  if (firstCall !== call) refuse("this idempotencyKey has the same checksum as another one. Use a new key");
  if (firstChecksum !== inputChecksum) refuse(REUSED_KEY.room);
  return result;
}

/** Returns the rows that store a new result. */
export function storeResult(
  [resultKey, usageKey, call, inputChecksum]: Once,
  result: Uint8Array,
  usageRow: StoredRoom | undefined,
  dateMs: number,
): readonly SideRow<StoredRoom>[] {
  const stored: StoredResult = [call, inputChecksum, new Uint8Array(result)];
  const rows = DEPLOYED_RESULTS.store([resultKey, usageKey], stored, (usageRow?.state ?? []) as ResultUsage, dateMs);
  return rows.map(({ key, state, ttlMs }) => ({
    key,
    state: SEALED_STATES.keep({ state, migration: "", fields: "", timerMs: null }),
    ttlMs,
  }));
}
