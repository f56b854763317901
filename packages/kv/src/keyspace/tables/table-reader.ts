/**
 * Answers the query `select` from one state of the group.
 *
 * 1. It finds the index in the tenant's layout.
 * 2. It reads a page of entries, and the record of each.
 * 3. It waits for the intents that write any of these keys, or add an entry to the page.
 *
 * It declines if the index is not built, another group has some of the keys, or the records do not fit into an answer.
 *
 * Invariants:
 * - An answer shows each write that was acknowledged before the query, and no part of a transaction without the rest.
 * - It shows only records of the query's tenant, whatever raw writes have put into the entries.
 */
import { Knob } from "@quorate/base";
import type { MachineContext } from "@quorate/machine";
import { intersect, type Span, spanOfKey } from "@quorate/ranges";
import { FLAG_COUNT_ONLY, type KeyTuple } from "../../machine/command.ts";
import type { KvLimits } from "../../machine/limits.ts";
import { collectPage, isDescending } from "../../machine/range.ts";
import type { Store } from "../../machine/store.ts";
import { KEYSPACE_MACHINE, prefixSpan } from "../routing.ts";
import { decodeLayout, entriesOf, LAYOUT_KEY, RECORDS } from "./layout.ts";
import {
  anchorOfSelect,
  findServingIndex,
  type SelectAnswer,
  type SelectedRecord,
  type SelectQuery,
} from "./select-query.ts";

type Page = Omit<SelectAnswer, "kind" | "layout" | "isServed">;

const EMPTY: Page = { records: [], count: 0, next: "", neighbors: [] };
/** Of the limit for an answer. The rest is for the layout and the encoding. */
const RECORDS_SHARE = /* @__PURE__ */ new Knob("tables.recordsShare", 0.75);
const UTF8_BYTES_PER_UNIT = 3;
const utf8 = /* @__PURE__ */ new TextDecoder();

export class TableReader {
  readonly #store: Store;
  readonly #limits: KvLimits;
  readonly #context: MachineContext;

  constructor(store: Store, limits: KvLimits, context: MachineContext) {
    this.#store = store;
    this.#limits = limits;
    this.#context = context;
  }

  select(query: SelectQuery): SelectAnswer {
    this.#context.ranges?.requireReadable(KEYSPACE_MACHINE, spanOfKey(anchorOfSelect(query)));
    const isByKey = query.fields.length === 0;
    const layout = isByKey ? null : (this.#store.get(query.prefix + LAYOUT_KEY)?.value ?? null);
    const page = isByKey ? this.#readPage(query, RECORDS) : this.#readByIndex(query, layout);
    return { kind: "select", layout, isServed: page !== null, ...(page ?? EMPTY) };
  }

  #readByIndex(query: SelectQuery, layoutBytes: Uint8Array | null): Page | null {
    const records = prefixSpan(query.prefix + RECORDS);
    if (!this.#owns(records)) return null;
    if (layoutBytes === null) {
      this.#awaitIntents(records);
      return this.#firstKeyIn(records, false) === undefined ? EMPTY : null;
    }
    const layout = decodeLayout(layoutBytes);
    const index = layout && findServingIndex(layout, { fields: query.fields, kind: query.indexKind }, query.firstValue);
    return index ? this.#readPage(query, entriesOf(index)) : null;
  }

  /** @param source - the start of the places. */
  #readPage({ prefix, from, end, limit, flags }: SelectQuery, source: string): Page | null {
    if (from >= end) return EMPTY;
    const span = { from: prefix + source + from, end: prefix + source + end };
    if (!this.#owns(span)) return null;
    const descending = isDescending(flags);
    const { entries, count, next } = collectPage(
      this.#store.statesIn(span, "", descending),
      Math.min(limit, this.#store.rows!.pageRowsMax),
      flags & FLAG_COUNT_ONLY,
      this.#limits,
    );
    if (next === "") this.#awaitIntents(span);
    else this.#awaitIntents(descending ? { from: next, end: span.end } : { from: span.from, end: `${next}\0` });
    const records = this.#readRecords(prefix, source, entries);
    if (records === null) return null;
    const neighbors = count === 0 ? this.#findNeighbors(prefix, source, span) : [];
    return { records, count, next: next.slice(prefix.length), neighbors };
  }

  #readRecords(prefix: string, source: string, entries: readonly KeyTuple[]): SelectedRecord[] | null {
    const store = this.#store;
    const { ranges, resultBytesMax } = this.#context;
    const keys = entries.map(([key, value]) => (source === RECORDS ? key.slice(prefix.length) : utf8.decode(value!)));
    this.#prefetch(prefix, keys);
    const records: SelectedRecord[] = [];
    let bytes = 0;
    for (const [at, recordKey] of keys.entries()) {
      if (!recordKey.startsWith(RECORDS)) continue;
      if (ranges?.hasReserved === true) ranges.requireReadable(KEYSPACE_MACHINE, spanOfKey(prefix + recordKey));
      const value = store.get(prefix + recordKey)?.value;
      if (value === undefined) continue;
      const place = entries[at]![0].slice(prefix.length);
      bytes += value.length + UTF8_BYTES_PER_UNIT * (place.length + recordKey.length);
      if (bytes > RECORDS_SHARE.value * resultBytesMax) return null;
      records.push([place, recordKey, value]);
    }
    return records;
  }

  /** Requests the blocks of cold records together. Otherwise, each would cost another attempt of the query. */
  #prefetch(prefix: string, recordKeys: readonly string[]): void {
    const rows = this.#store.rows!;
    if (rows.isWhole) return;
    let bytes = 0;
    for (const key of recordKeys) {
      if (bytes > this.#context.resultBytesMax) return;
      rows.prefetch(() => (bytes += this.#store.get(prefix + key)?.value.length ?? 0));
    }
  }

  /** They only serve warnings, so no intent is awaited. */
  #findNeighbors(prefix: string, source: string, span: Span): string[] {
    const { from, end } = prefixSpan(prefix + source);
    const keys = [this.#firstKeyIn({ from, end: span.from }, true), this.#firstKeyIn({ from: span.end, end }, false)];
    return keys.flatMap((key) => key?.slice(prefix.length) ?? []);
  }

  #firstKeyIn(span: Span, descending: boolean): string | undefined {
    if (span.from >= span.end) return undefined;
    const [first] = this.#store.statesIn(span, "", descending);
    return first?.key;
  }

  /** Asks key by key, which passes intents that are younger than the query. So transactions cannot starve a page. */
  #awaitIntents(span: Span): void {
    const { ranges } = this.#context;
    for (const blocked of ranges?.listBlocked(KEYSPACE_MACHINE, span) ?? [])
      ranges!.requireReadable(KEYSPACE_MACHINE, intersect(blocked, span));
  }

  #owns(span: Span): boolean {
    return this.#context.ranges?.owns(KEYSPACE_MACHINE, span) ?? true;
  }
}
