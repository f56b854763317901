/** Filters, sorts and limits the keys of a range. */
import { compareBytes } from "../machine/compare.ts";
import type { KeyState } from "../machine/key-state.ts";
import { type EtcdEntry, type EtcdPage, type EtcdRange, NO_LEASE } from "./messages.ts";

const NO_VALUE = new Uint8Array(0);
/** Upper bound for the encoded numbers, lease and headers of an entry. */
const ENTRY_BYTES = 64;
const SORTED_BYTES_PER_KEY = 64;

const ORDERS: Readonly<Record<Exclude<EtcdRange["sortBy"], "key">, (left: EtcdEntry, right: EtcdEntry) => number>> = {
  value: (left, right) => compareBytes(left[1], right[1]),
  createRevision: (left, right) => left[2] - right[2],
  modRevision: (left, right) => left[3] - right[3],
  version: (left, right) => left[4] - right[4],
};

/** What the ranges of one query or command may still scan and return. Each older state of a key counts as a key. */
export interface PageBudget {
  keys: number;
  bytes: number;
}

export function toEtcdEntry(state: KeyState, withValue: boolean = true): EtcdEntry {
  const { key, value, createRevision, modRevision, version, lease = NO_LEASE } = state;
  return [key, withValue ? value : NO_VALUE, createRevision, modRevision, version, lease];
}

/** Returns an upper bound for the encoded size. */
export function countEntryBytes(entry: EtcdEntry | null): number {
  return entry === null ? 0 : ENTRY_BYTES + entry[0].length * 3 + entry[1].length;
}

/** @param states - the latest of each key, by key; descending if that is the order of `read`. */
export function selectPage(
  read: EtcdRange,
  states: Iterable<KeyState>,
  budget: PageBudget,
  revision: number,
): EtcdPage {
  const { returns, sortBy, limit, filter } = read;
  const entriesMax = returns === "count" ? 0 : sortBy === "key" && limit > 0 ? limit + 1 : Infinity;
  const entries: EtcdEntry[] = [];
  let count = 0;
  let lastKey = read.after;
  let next: string | null = null;
  for (const last of states) {
    if (budget.keys <= 0 || budget.bytes <= 0) {
      next = lastKey;
      break;
    }
    budget.keys -= 1;
    lastKey = last.key;
    let state: KeyState | null = last;
    for (; read.revision > 0 && state !== null && state.modRevision > read.revision; state = state.before)
      budget.keys -= 1;
    if (state === null || state.version === 0) continue;
    count += 1;
    if (entries.length >= entriesMax || !passes(state, filter)) continue;
    const entry = toEtcdEntry(state, returns === "entries" || sortBy === "value");
    budget.bytes -= countEntryBytes(entry);
    if (sortBy === "value") budget.keys -= Math.floor(state.value.length / SORTED_BYTES_PER_KEY);
    entries.push(entry);
  }
  return { kind: "range", revision, entries: next === null ? arrange(read, entries) : entries, count, next };
}

/** Sorts in place, and keeps one more than the limit. Ties keep their order, so the entries may come from several pages. */
export function arrange({ sortBy, isDescending, limit }: EtcdRange, entries: EtcdEntry[]): EtcdEntry[] {
  if (sortBy !== "key") entries.sort(isDescending ? (left, right) => ORDERS[sortBy](right, left) : ORDERS[sortBy]);
  if (limit > 0 && entries.length > limit) entries.length = limit + 1;
  return entries;
}

function passes(state: KeyState, [modMin, modMax, createMin, createMax]: EtcdRange["filter"]): boolean {
  return isWithin(state.modRevision, modMin, modMax) && isWithin(state.createRevision, createMin, createMax);
}

function isWithin(revision: number, min: number, max: number): boolean {
  return revision >= min && (max === 0 || revision <= max);
}
