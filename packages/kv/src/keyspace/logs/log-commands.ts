/** The commands that keyspaces have for logs. */
import { refuse } from "@quorate/machine";
import { covers, type Span, spanOfKey } from "@quorate/ranges";
import {
  type Delete,
  FLAG_DESCENDING,
  FLAG_KEYS_ONLY,
  type Put,
  type RangeRead,
  type Transaction,
} from "../../machine/command.ts";
import type { Store } from "../../machine/store.ts";
import { KEYSPACE_NAME_LENGTH_MAX, parseRoutingKey, spanOfRange, tenantSpanOf } from "../routing.ts";
import { ENTRIES_END, entryKey, indexOfEntryKey, isEntry, LOG_KEYSPACES, withLink } from "./entry-format.ts";

/** Log rule 2. Its result is that of an increment: the new end. */
export interface AppendEntries {
  readonly kind: "appendEntries";
  /** That of the routing keys of the log. */
  readonly prefix: string;
  /** The index of the last entry that the client knows. */
  readonly known: number;
  readonly entries: readonly Uint8Array[];
}

/** Log rule 7: a write that no watch reports. */
export interface Unwatched {
  readonly kind: "unwatched";
  readonly operation: Put | Delete;
  /** The group refuses if it may have lost entries since this revision (log rule 13). 0 checks nothing. */
  readonly readAt: number;
}

export const APPENDED_ENTRIES_MAX = 500;

export function spanOfAppend({ prefix, known }: AppendEntries): Span {
  return { from: prefix + entryKey(known), end: prefix + ENTRIES_END };
}

/** Returns the read with which an append begins. */
export function readOfAppend(command: AppendEntries): RangeRead {
  const flags = FLAG_DESCENDING | FLAG_KEYS_ONLY;
  return { kind: "range", range: { kind: "span", ...spanOfAppend(command) }, after: "", limit: 1, flags };
}

export function checkAppend({ prefix, entries }: AppendEntries): void {
  const parsed = parseRoutingKey(prefix);
  if (
    parsed?.name.startsWith(LOG_KEYSPACES) !== true ||
    parsed.name.length > KEYSPACE_NAME_LENGTH_MAX ||
    parsed.tenant + parsed.key !== ""
  )
    throw new TypeError("expected the prefix of a log");
  if (entries.length === 0 || !entries.every(isEntry)) throw new TypeError("expected entries of a log");
}

/** The users of all other keyspaces may rely on their watches. */
export function checkUnwatched({ operation }: Unwatched): void {
  if (operation.kind !== "put" && operation.kind !== "delete") throw new TypeError("expected a put or a delete");
  const span = operation.kind === "put" ? spanOfKey(operation.key) : spanOfRange(operation.range);
  const isOfLog = parseRoutingKey(span.from)?.name.startsWith(LOG_KEYSPACES) === true;
  if (!isOfLog || !covers(tenantSpanOf(span.from)!, span))
    throw new TypeError("only the keys of a log may change unwatched");
}

/** Returns the puts of an append, and the index of its last entry. */
export function planAppend(store: Store, command: AppendEntries): { puts: Transaction; end: number } {
  const { prefix, known, entries } = command;
  const [last] = store.statesIn(spanOfAppend(command), "", true);
  if (last === undefined && known > 0) refuse(`the log ends before entry ${known}`);
  const lastIndex = last === undefined ? 0 : indexOfEntryKey(last.key.slice(prefix.length));
  if (lastIndex === null) refuse("the keyspace of the log has a key that is not an entry");
  const operations = entries.map((entry, offset): Put => {
    const value = offset === 0 ? withLink(entry, last?.modRevision ?? 0) : entry;
    return { kind: "put", key: prefix + entryKey(lastIndex + 1 + offset), value, flags: 0, ttlMs: 0 };
  });
  return { puts: { kind: "transaction", when: [], operations, otherwise: [] }, end: lastIndex + entries.length };
}
