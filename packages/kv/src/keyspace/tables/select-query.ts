/** The query that reads a page of a table in one step: the layout, the entries of an index, and their records. */
import { type IndexShape, type Layout, LAYOUT_KEY, NO_FIELD, RECORDS, type StoredIndex } from "./layout.ts";

/** The most records that one query returns or counts. */
export const SELECTED_MAX = 10_000;

export interface SelectQuery {
  readonly kind: "select";
  /** Of the tenant's routing keys. */
  readonly prefix: string;
  /** Those of the index. Without any, the query selects by key. */
  readonly fields: readonly string[];
  readonly indexKind: IndexShape["kind"];
  /** See `findServingIndex`. */
  readonly firstValue: string;
  /** The span, without `index/ID/` or `record/`. */
  readonly from: string;
  readonly end: string;
  readonly limit: number;
  /** Descending, and count only. */
  readonly flags: number;
}

/** `place` is the key by which the record sorts: that of its entry, or its own. */
export type SelectedRecord = readonly [place: string, recordKey: string, bytes: Uint8Array];

/** Its keys lack the prefix of the tenant. */
export interface SelectAnswer {
  readonly kind: "select";
  /** Null if the tenant has none, or the query selects by key. */
  readonly layout: Uint8Array | null;
  /** If false, only `layout` counts, and the client must read entries and records separately. */
  readonly isServed: boolean;
  readonly records: readonly SelectedRecord[];
  readonly count: number;
  /** The last place of the page if the span has more; otherwise empty. */
  readonly next: string;
  /** If the span is empty: the nearest place on each side, which shows the types of the stored values. */
  readonly neighbors: readonly string[];
}

/** Returns the routing key whose group answers the query. */
export function anchorOfSelect({ prefix, fields, from }: SelectQuery): string {
  return prefix + (fields.length === 0 ? RECORDS + from : LAYOUT_KEY);
}

/**
 * Prefers the wanted kind. An index that has got a name, or has become unique, serves while its successor is built.
 *
 * @param firstValue - the encoded value to which the query fixes the first field; `NO_FIELD` if it fixes none.
 */
export function findServingIndex(layout: Layout, wanted: IndexShape, firstValue: string): StoredIndex | undefined {
  const fields = JSON.stringify(wanted.fields);
  const built = layout.indexes.filter((each) => each.state === "built" && JSON.stringify(each.fields) === fields);
  return (
    built.find(({ kind }) => kind === wanted.kind) ??
    built.find(({ kind }) => kind !== "plain" || firstValue !== NO_FIELD)
  );
}
