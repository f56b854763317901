/** Converts between the values and positions of users, and the keys of a log. */
import { type ArgumentRule, decodeCbor, encodeCbor, QuorateError, reasonOf, SizeExceeded } from "@quorate/base";
import { decodeEntry, encodeEntry, ENTRIES_END, entryKey, indexOfEntryKey, type KvEntry } from "@quorate/kv";
import type { Span } from "@quorate/ranges";
import type { LogEntry } from "./types.ts";

/** A place in a log: after the entry `index`. */
export interface Place {
  readonly index: number;
  /** That of the entry; null if the reader has named only an index. */
  readonly revision: number | null;
}

/** What a position says beyond its place (log rule 14). */
export interface Lineage {
  /** The id of the log. */
  readonly origin: string;
  /** The name of the store; empty for the default one, and for other readers. */
  readonly store: string;
  /** The index of the last skip or seed that the store has obeyed; 0 if there is none. */
  readonly decision: number;
}

export interface StoredEntry extends Place {
  readonly revision: number;
  /** The revision of the previous entry; 0 if one command or transaction wrote both. */
  readonly link: number;
  readonly tag: string;
  /** The encoded value. */
  readonly bytes: Uint8Array;
}

export const LOG_START: Place = { index: 0, revision: null };
export const ALL_ENTRIES: Span = { from: entryKey(1), end: ENTRIES_END };

const POSITION = /^(?:0?|[1-9]\d{0,14}@\d{1,16}(?:@([\da-f]{12})(?:\.([\w-]{1,40}))?(?:\+(\d{1,15}))?)?)$/u;
/** With its head, an entry must fit into the value of a key. */
const VALUE_BYTES_MAX = 1_000_000;

export const POSITION_RULE: ArgumentRule = (value) =>
  typeof value === "string" && POSITION.test(value) ? "" : "the position of an entry";

export function positionOfPlace({ index, revision }: Place, lineage: Lineage | null = null): string {
  if (revision === null) return String(index);
  if (lineage === null) return `${index}@${revision}`;
  const { origin, store, decision } = lineage;
  return `${index}@${revision}@${origin}${store === "" ? "" : `.${store}`}${decision === 0 ? "" : `+${decision}`}`;
}

/** Returns null for an index, and for the position of an entry that is older than the id of its log. */
export function parseLineage(given: number | string): Lineage | null {
  const [, origin, store = "", decision = 0] = POSITION.exec(String(given)) ?? [];
  return origin === undefined ? null : { origin, store, decision: Number(decision) };
}

export function parsePlace(given: number | string): Place {
  const [index, revision = null] = String(given).split("@").map(Number);
  return { index: index!, revision };
}

export function placeOfKey(stored: KvEntry | undefined): Place {
  if (stored === undefined) return LOG_START;
  const index = indexOfEntryKey(stored.key);
  if (index === null) throw foreignKey(stored.key);
  return { index, revision: stored.modRevision };
}

export function readEntry(stored: KvEntry): StoredEntry {
  const { index } = placeOfKey(stored);
  try {
    const { link, tag, value } = decodeEntry(stored.value);
    return { index, revision: stored.modRevision, link, tag, bytes: value };
  } catch (cause) {
    throw foreignKey(stored.key, cause);
  }
}

/** Log rule 5. It is false at a seam, where only a read can tell. */
export function isNext(entry: StoredEntry, { index, revision }: Place): boolean {
  return entry.index === index + 1 && (revision === null || (entry.link || entry.revision) === revision);
}

export function toLogEntry<Value>(entry: StoredEntry, lineage: Lineage | null): LogEntry<Value> {
  try {
    return { index: entry.index, position: positionOfPlace(entry, lineage), value: decodeCbor(entry.bytes) as Value };
  } catch (cause) {
    throw foreignKey(entryKey(entry.index), cause);
  }
}

/** Also the keys of snapshots and votes sort by such numbers. */
export function padded(number: number): string {
  return String(number).padStart(16, "0");
}

export function encodeLogValue(value: unknown, tag: string = ""): Uint8Array {
  try {
    return encodeEntry(tag, encodeCbor(value, VALUE_BYTES_MAX));
  } catch (cause) {
    if (cause instanceof SizeExceeded) {
      const message = `An entry of a log may have ${VALUE_BYTES_MAX} bytes, and this one has more. Split it.`;
      throw new QuorateError("TOO_LARGE", message, { outcome: "not-applied", detail: { bytesMax: VALUE_BYTES_MAX } });
    }
    throw new QuorateError("BAD_COMMAND", `The value cannot be stored in a log: ${reasonOf(cause)}`, {
      outcome: "not-applied",
      cause,
    });
  }
}

function foreignKey(key: string, cause?: unknown): QuorateError {
  const message = `The key ${JSON.stringify(key)} is not an entry of a log. Another program, or a newer release, has written it to the keyspace of the log.`;
  return new QuorateError("LOG_CHANGED", message, { outcome: "not-applied", detail: { key }, cause });
}
