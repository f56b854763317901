/** Reads a selection outside of a transaction: in one step of a node if possible, and otherwise key by key. */
import { sameBytes } from "@quorate/base";
import { type KvEntry, LAYOUT_KEY, NO_FIELD, type SelectAnswer, SELECTED_MAX, type SelectedRecord } from "@quorate/kv";
import {
  type Counted,
  countRecords,
  findBuilt,
  findSource,
  LIMIT_DEFAULT,
  type ReadPage,
  readPage,
  toPage,
} from "./read-selection.ts";
import type { Selection } from "./selection.ts";
import { LAYOUT_RANGE, readerOf, type Tenant } from "./tenant.ts";
import { rowOf, TenantRecords } from "./tenant-records.ts";
import type { TablePageOptions } from "./types.ts";

/** An entry without its record must not keep a page back for ever. */
const TORN_READS_MAX = 3;
const EMPTY_TENANT: ReadPage = { stored: [], next: "", isTorn: false, neighbors: [], concerns: () => true };

/**
 * @param earlier - a page of the same query. Its unchanged records are reused, and not checked again.
 * @throws Unprepared
 */
export async function readPageDirectly(
  tenant: Tenant,
  selection: Selection,
  options: TablePageOptions,
  earlier?: ReadPage,
): Promise<ReadPage> {
  const answer = await askNode(tenant, selection, options, false);
  const records = recordsWith(tenant, selection, answer);
  if (answer?.isServed !== true)
    return readInSteps(records, selection, async (each) => {
      let page = await readPage(each, selection, options);
      for (let reads = 1; page.isTorn && reads < TORN_READS_MAX; reads++)
        page = await readPage(new TenantRecords(tenant, each.reader), selection, options);
      return page;
    });
  if (selection.index !== null && answer.layout === null) return EMPTY_TENANT;
  const source = await findSource(records, selection);
  const known = new Map(earlier?.stored.map((record) => [record[0], record]));
  const stored: SelectedRecord[] = [];
  for (const record of answer.records) {
    const [place, key, bytes] = record;
    const old = known.get(place);
    if (old?.[1] === key && sameBytes(old[2], bytes)) stored.push(old);
    // A raw write may have left a wrong entry. The copy lets go of the answer, of which `bytes` is a view.
    else if (source.placeOf(key, bytes) === place || !rowOf(bytes)) stored.push([place, key, new Uint8Array(bytes)]);
  }
  return toPage(source, options, stored, answer.next, answer.neighbors);
}

/** @throws Unprepared */
export async function countDirectly(tenant: Tenant, selection: Selection): Promise<Counted> {
  const answer = await askNode(tenant, selection, { limit: SELECTED_MAX }, true);
  const records = recordsWith(tenant, selection, answer);
  if (answer?.isServed !== true || answer.next !== "")
    return readInSteps(records, selection, (each) => countRecords(each, selection));
  // Throws if the definition does not fit the layout.
  if (answer.layout !== null) await findBuilt(records, selection);
  return answer;
}

function askNode(
  { sender, keyspace, options }: Tenant,
  { index, fixed, from, end }: Selection,
  { after, limit = LIMIT_DEFAULT, descending = false }: TablePageOptions,
  onlyCounts: boolean,
): Promise<SelectAnswer | null> {
  const start = fixed.join("");
  const range = { from: start + from, end: start + end };
  const page = { after: after ? start + after : "", limit, descending, onlyCounts };
  return sender.select(keyspace, { index, firstValue: fixed[0] ?? NO_FIELD, range, ...page }, options);
}

/** Returns records that take their layout from the answer, if that has one. */
function recordsWith(tenant: Tenant, { index }: Selection, answer: SelectAnswer | null): TenantRecords {
  const reader = readerOf(tenant);
  if (index === null || !answer?.layout) return new TenantRecords(tenant, reader);
  const layout = { entries: [{ key: LAYOUT_KEY, value: answer.layout } as KvEntry], next: "" };
  return new TenantRecords(tenant, {
    ...reader,
    range: async (range, options) => (range === LAYOUT_RANGE ? layout : reader.range(range, options)),
  });
}

async function readInSteps<T>(
  first: TenantRecords,
  selection: Selection,
  read: (records: TenantRecords) => Promise<T>,
): Promise<T> {
  for (let records = first; ;) {
    const result = await read(records);
    // Somebody may have begun to drop the index during the read.
    const used = await findBuilt(records, selection);
    records = new TenantRecords(first.tenant, readerOf(first.tenant));
    if (JSON.stringify(used) === JSON.stringify(await findBuilt(records, selection))) return result;
  }
}
