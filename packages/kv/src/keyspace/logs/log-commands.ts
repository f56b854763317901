/** The commands that keyspaces have for logs. */
import { STORED_WORDS } from "@quorate/base";
import { refuse } from "@quorate/machine";
import { covers, type Span, spanOfKey } from "@quorate/ranges";
import {
  type Delete,
  FLAG_DESCENDING,
  FLAG_KEYS_ONLY,
  type Put,
  type RangeRead,
  type KvTransaction,
} from "../../machine/command.ts";
import type { Store } from "../../machine/store.ts";
import { KEYSPACE_NAME_LENGTH_MAX, parseRoutingKey, spanOfRange, tenantSpanOf } from "../routing.ts";
import {
  cursorKey,
  decodeCursor,
  decodeMark,
  encodeMark,
  encodeReceipt,
  ENTRIES_END,
  entryKey,
  indexOfEntryKey,
  isEntry,
  LATCH_KEY,
  LATCH_TTL_MS,
  LOG_KEYSPACES,
  RECEIPT_TTL_MS,
  receiptKey,
  withLink,
} from "./entry-format.ts";

/** Log rule 2. Its result is that of an increment: the new end. */
export interface AppendEntries {
  readonly kind: "appendEntries";
  /** That of the routing keys of the log. */
  readonly prefix: string;
  /** The index of the last entry that the client knows. */
  readonly known: number;
  readonly entries: readonly Uint8Array[];
}

/** An append that may have conditions (log rule 20), and may be part of a transaction (log rule 21). */
export interface AppendIf extends Omit<AppendEntries, "kind"> {
  readonly kind: "appendIf";
  /** Those of the first entries, in their order. An empty text stands for none. */
  readonly idempotencyKeys: readonly string[];
  /** What the last entry must have; null for any. */
  readonly expectedIndex: number | null;
  readonly expectedRevision: number | null;
}

/** An append that also checks or sets the latch of the log (log rule 20). */
export interface AppendLatched extends Omit<AppendIf, "kind"> {
  readonly kind: "appendLatched";
  /** The group refuses if the latch has a higher index; null for any. */
  readonly latchMax: number | null;
  readonly setsLatch: boolean;
}

/** Appends the effects of a group, and advances its cursor (rule 72). Without entries, it uses only the cursor. */
export interface AppendEffects extends Omit<AppendEntries, "kind"> {
  readonly kind: "appendEffects";
  readonly source: number;
  /** The group refuses unless the cursor has this value. */
  readonly cursor: number;
  readonly nextCursor: number;
}

export type Append = AppendEntries | AppendIf | AppendLatched | AppendEffects;

/** Log rule 7: a write that no watch reports. */
export interface Unwatched {
  readonly kind: "unwatched";
  readonly operation: Put | Delete;
  /** The group refuses if it may have lost entries since this revision (log rule 13). 0 checks nothing. */
  readonly readAt: number;
}

export const APPENDED_ENTRIES_MAX = 500;

export function isAppend(command: { readonly kind: string }): command is Append {
  const { kind } = command;
  return kind === "appendEntries" || kind === "appendIf" || kind === "appendLatched" || kind === "appendEffects";
}

/** Returns the routing keys of the receipts, the latch and the cursor, as far as an append uses them. */
export function listConditionKeys(command: Append): string[] {
  if (command.kind === "appendEntries") return [];
  if (command.kind === "appendEffects") return [command.prefix + cursorKey(command.source)];
  const keys = command.idempotencyKeys.filter((key) => key !== "").map(receiptKey);
  if (command.kind === "appendLatched") keys.push(LATCH_KEY);
  return keys.map((key) => command.prefix + key);
}

export function spanOfAppend({ prefix, known }: Pick<Append, "prefix" | "known">): Span {
  return { from: prefix + entryKey(known), end: prefix + ENTRIES_END };
}

/** Returns the reads with which an append begins. */
export function readOfAppend(command: Append): RangeRead | KvTransaction {
  const flags = FLAG_DESCENDING | FLAG_KEYS_ONLY;
  const last: RangeRead = {
    kind: "range",
    range: { kind: "span", ...spanOfAppend(command) },
    after: "",
    limit: 1,
    flags,
  };
  if (command.kind === "appendEntries") return last;
  const others = listConditionKeys(command).map((from): RangeRead => ({
    ...last,
    range: { kind: "key", from, end: "" },
  }));
  return { kind: "transaction", when: [], operations: [last, ...others], otherwise: [] };
}

export function checkAppend(command: Append): void {
  const { prefix, entries } = command;
  const parsed = parseRoutingKey(prefix);
  if (
    parsed?.name.startsWith(LOG_KEYSPACES) !== true ||
    parsed.name.length > KEYSPACE_NAME_LENGTH_MAX ||
    parsed.tenant + parsed.key !== ""
  )
    throw new TypeError("expected the prefix of a log");
  if ((entries.length === 0 && command.kind !== "appendEffects") || !entries.every(isEntry))
    throw new TypeError("expected entries of a log");
  if (command.kind === "appendEntries" || command.kind === "appendEffects") return;
  const keys = listConditionKeys(command);
  if (command.idempotencyKeys.length > entries.length || new Set(keys).size < keys.length)
    throw new TypeError("expected different idempotency keys, and at most one for each entry");
}

/** The users of all other keyspaces may rely on their watches. */
export function checkUnwatched({ operation }: Unwatched): void {
  if (operation.kind !== "put" && operation.kind !== "delete") throw new TypeError("expected a put or a delete");
  const span = operation.kind === "put" ? spanOfKey(operation.key) : spanOfRange(operation.range);
  const isOfLog = parseRoutingKey(span.from)?.name.startsWith(LOG_KEYSPACES) === true;
  if (!isOfLog || !covers(tenantSpanOf(span.from)!, span))
    throw new TypeError("only the keys of a log may change unwatched");
}

/**
 * Returns the puts of an append, and the index of its last entry.
 *
 * @param revision - that of the step, in which a transaction may have written the last entry.
 */
export function planAppend(store: Store, command: Append, revision: number): { puts: KvTransaction; end: number } {
  const { prefix, known, entries } = command;
  const [last] = entries.length === 0 ? [] : store.statesIn(spanOfAppend(command), "", true);
  if (last === undefined && known > 0) refuse(`${STORED_WORDS["log-ends-earlier"]} ${known}`);
  const lastIndex = last === undefined ? 0 : indexOfEntryKey(last.key.slice(prefix.length));
  if (lastIndex === null) refuse("the keyspace of the log has a key that is not an entry");
  const lastRevision = last?.modRevision ?? 0;
  const operations = entries.map((entry, offset): Put => {
    const value = offset === 0 ? withLink(entry, lastRevision === revision ? 0 : lastRevision) : entry;
    return { kind: "put", key: prefix + entryKey(lastIndex + 1 + offset), value, flags: 0, ttlMs: 0 };
  });
  if (command.kind === "appendEffects") operations.push(planCursor(store, command));
  else if (command.kind !== "appendEntries") {
    const { expectedIndex, expectedRevision } = command;
    if ((expectedIndex ?? lastIndex) !== lastIndex || (expectedRevision ?? lastRevision) !== lastRevision)
      refuse("the log has another end than expected");
    operations.push(...planReceipts(store, command, lastIndex));
  }
  const end = lastIndex + entries.length;
  if (command.kind === "appendLatched") operations.push(...planLatch(store, command, end));
  return { puts: { kind: "transaction", when: [], operations, otherwise: [] }, end };
}

function planReceipts(
  store: Store,
  { prefix, entries, idempotencyKeys }: AppendIf | AppendLatched,
  lastIndex: number,
): Put[] {
  return idempotencyKeys.flatMap((idempotencyKey, offset): Put[] => {
    if (idempotencyKey === "") return [];
    const key = prefix + receiptKey(idempotencyKey);
    if (store.get(key) !== null) refuse("an idempotency key was used before");
    const value = encodeReceipt(lastIndex + 1 + offset, entries[offset]!);
    return [{ kind: "put", key, value, flags: 0, ttlMs: RECEIPT_TTL_MS }];
  });
}

function planCursor(store: Store, { prefix, source, cursor, nextCursor }: AppendEffects): Put {
  const key = prefix + cursorKey(source);
  if (decodeCursor(store.get(key)?.value) !== cursor) refuse(STORED_WORDS["cursor-moved"]);
  return { kind: "put", key, value: encodeMark(nextCursor), flags: 0, ttlMs: 0 };
}

function planLatch(store: Store, { prefix, latchMax, setsLatch }: AppendLatched, end: number): Put[] {
  const key = prefix + LATCH_KEY;
  if (latchMax !== null && decodeMark(store.get(key)?.value) > latchMax) refuse("the latch of the log has moved");
  return setsLatch ? [{ kind: "put", key, value: encodeMark(end), flags: 0, ttlMs: LATCH_TTL_MS }] : [];
}
