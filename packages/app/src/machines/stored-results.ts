/**
 * Applies a call with an idempotency key at most once (deploy rule 30).
 *
 * 1. The leader runs the method as usual, and wraps the outcome with the keys of two side rows.
 * 2. If the first row exists, the log answers with the result in it, and discards the outcome.
 * 3. Otherwise it applies the outcome and stores the result, in one step. The second row sums up the room's results.
 * 4. A move takes all rows of a position in one step. So beyond `MOVABLE_BYTES_MAX`, a result goes to an overflow row,
 *    which moves do not list. A pin row then keeps the position in its group.
 *
 * Invariants:
 * - The rows have the position of their room, so the same group owns them. They outlast a deletion of the room.
 * - A pin row expires after all overflow rows of its room.
 * - A failed call stores nothing, and no result is evicted before its time.
 * - A row has the shape of a room without a timer, so snapshots and moves treat it like a room.
 */
import { checkBytes, checkText, checkTuple, crc32c, encodeCbor, isObject, xxh32 } from "@quorate/base";
import { KEY_LENGTH_MAX } from "@quorate/keyed";
import { keyBeside, refuse, SEALED_STATES, type SideRow } from "@quorate/machine";
import { isPlainObject } from "../definitions/checks.ts";
import { type Outcome, outcomeCodec, type UploadedOutcome } from "../outcomes/outcome.ts";
import type { StoredRoom } from "../runtime/contract.ts";
import type { AppCall } from "./app-messages.ts";

/** The first version of the log that takes an idempotency key. Replays depend on all these constants. */
export const ONCE_LOG_VERSION = 7;
/** The name of a room has no dot. */
export const RESULT_ROWS = "quorate.results/";
const HOUR_MS = 3_600_000;
const KEPT_HOURS = 24;
const KEPT_MS = KEPT_HOURS * HOUR_MS;
const PIN_MS = KEPT_MS + 60_000;
const MOVABLE_BYTES_MAX = 32 << 20;
const OVERFLOW_ROWS = `${RESULT_ROWS}overflow/`;
const PIN_ROWS = `${RESULT_ROWS}pin/`;
const ROW_BYTES = 200;

/** `call` names the room, the method and the idempotency key. `resultKey` has only a checksum of it. */
type Once = readonly [resultKey: string, usageKey: string, call: string, inputChecksum: string];

/** In the log, `outcome` is encoded. */
export interface OnceOutcome {
  readonly once: Once;
  readonly outcome: Outcome | UploadedOutcome;
}

type StoredResult = readonly [call: string, inputChecksum: string, result: Uint8Array];
type Usage = readonly (readonly [hour: number, bytes: number])[];

const checkKey = checkText(KEY_LENGTH_MAX);
const checkOnce = checkTuple(checkKey, checkKey, checkText(Infinity), checkText(Infinity));
const checkOutcomeBytes = checkBytes(Infinity);

export function isOnceOutcome(command: unknown): command is OnceOutcome {
  return isObject(command) && "once" in command;
}

export function checkOnceOutcome({ once, outcome }: Readonly<Record<keyof OnceOutcome, unknown>>): OnceOutcome {
  return { once: checkOnce(once), outcome: outcomeCodec.decode(checkOutcomeBytes(outcome)) };
}

const NO_KEYS: readonly string[] = [];

export function sideRowsOf(command: unknown): readonly string[] {
  if (!isOnceOutcome(command) || !Array.isArray(command.once)) return NO_KEYS;
  const [resultKey, usageKey] = command.once as readonly unknown[];
  if (typeof resultKey !== "string" || typeof usageKey !== "string") return NO_KEYS;
  return [...resultKeysOf(resultKey), usageKey, siblingOf(usageKey, PIN_ROWS)];
}

/** Returns the keys of the rows that may have the result of a call. */
export function resultKeysOf(resultKey: string): readonly string[] {
  return [resultKey, siblingOf(resultKey, OVERFLOW_ROWS)];
}

export function isOverflowRow(key: string): boolean {
  return key.startsWith(OVERFLOW_ROWS);
}

export function isPinRow(key: string): boolean {
  return key.startsWith(PIN_ROWS);
}

function siblingOf(key: string, prefix: string): string {
  return keyBeside(key, prefix + key.slice(RESULT_ROWS.length));
}

export function describeOnce(room: string, [method, input, , idempotencyKey]: AppCall): Once {
  const call = JSON.stringify([room, method, idempotencyKey]);
  return [
    keyBeside(room, `${RESULT_ROWS}call/${checksumOf(call)}/`),
    keyBeside(room, `${RESULT_ROWS}room/${checksumOf(room)}/`),
    call,
    checksumOf(withSortedFields(input)),
  ];
}

/** Returns the result in the row of `once`. Refuses the call unless it is a repetition. */
export function repeatResult([, , call, inputChecksum]: Once, row: StoredRoom): Uint8Array {
  const [firstCall, firstChecksum, result] = row.state as StoredResult;
  if (firstCall !== call) refuse("this idempotencyKey has the same checksum as another one. Use a new key");
  if (firstChecksum !== inputChecksum)
    refuse(
      "an earlier call with this idempotencyKey was applied with another argument. Repeat it unchanged, or use a new key for a new call",
    );
  return result;
}

/** Returns the rows that store a new result. */
export function storeResult(
  [resultKey, usageKey, call, inputChecksum]: Once,
  result: Uint8Array,
  usageRow: StoredRoom | undefined,
  dateMs: number,
): readonly SideRow<StoredRoom>[] {
  const hour = Math.floor(dateMs / HOUR_MS);
  const usage = new Map(((usageRow?.state ?? []) as Usage).filter(([each]) => each >= hour - KEPT_HOURS));
  usage.set(hour, (usage.get(hour) ?? 0) + ROW_BYTES + call.length + result.length);
  const stored: StoredResult = [call, inputChecksum, new Uint8Array(result)];
  if ([...usage.values()].reduce((sum, bytes) => sum + bytes) > MOVABLE_BYTES_MAX)
    return [rowOf(siblingOf(resultKey, OVERFLOW_ROWS), stored), rowOf(siblingOf(usageKey, PIN_ROWS), null, PIN_MS)];
  return [rowOf(resultKey, stored), rowOf(usageKey, [...usage])];
}

function rowOf(key: string, state: StoredResult | Usage | null, ttlMs: number = KEPT_MS): SideRow<StoredRoom> {
  const room = SEALED_STATES.keep({ state, migration: "", fields: "", timerMs: null });
  return { key, state: room, ttlMs };
}

function checksumOf(value: unknown): string {
  const bytes = encodeCbor(value);
  return `${(xxh32(bytes) >>> 0).toString(36)}.${(crc32c(bytes) >>> 0).toString(36)}`;
}

/** A repeated request may have its fields in another order. */
export function withSortedFields(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(withSortedFields);
  if (!isPlainObject(value)) return value;
  const fields = Object.entries(value).sort(([one], [other]) => (one < other ? -1 : 1));
  return Object.fromEntries(fields.map(([name, each]) => [name, withSortedFields(each)]));
}
