/** Notices a query whose value or cursor has another type than the stored values, as after a URL, a form or JSON. */
import { isFirstWarning, warn } from "@quorate/base";
import { type IndexShape, NO_FIELD, oldEntryKeyOf, RECORDS, splitFields } from "@quorate/kv";
import { readPageDirectly } from "./read-directly.ts";
import { findSource, type ReadPage } from "./read-selection.ts";
import { readRecord, requireTopLevel } from "./record-values.ts";
import { listTwins, type Selection, type Twin } from "./selection.ts";
import { type AnyTable, demandsOf, readerOf, tableError, type Tenant } from "./tenant.ts";
import { rowOf, TenantRecords } from "./tenant-records.ts";

const VALUE_TYPE = "QUORATE_TABLE_VALUE_TYPE";
/** By the first letter of an encoded value. */
const TYPES: Readonly<Record<string, string>> = { b: "boolean", d: "Date", n: "number", s: "string" };

/** The fields and types that are known to be stored, so that they cost no further reads. */
const confirmed = new WeakMap<AnyTable, Set<string>>();

export async function checkPageTypes(
  tenant: Tenant,
  selection: Selection,
  after: string | undefined,
  { stored, next, neighbors }: ReadPage,
): Promise<void> {
  if (after) await checkCursor(tenant, selection, after, stored[0]?.[0] ?? neighbors?.[0]);
  else if (stored.length === 0 && next === "") await explainEmpty(tenant, selection, neighbors);
}

/**
 * Throws if records match the same value in another type. Warns if a field has only values of other types:
 * that is no error, since a field may take several types. The result does not depend on these reads, so they are not part of a transaction.
 */
export async function explainEmpty(
  tenant: Tenant,
  selection: Selection,
  neighbors: readonly string[] | null,
): Promise<void> {
  const checkTwin = async ({ selection: twin, field, type }: Twin): Promise<void> => {
    if ((await readPageDirectly(tenant, twin, { limit: 1 })).stored.length === 0) return;
    const what = `nothing matches, but some records would if the value of ${JSON.stringify(field)} were a ${type}`;
    throw tableError(tenant, "", `${what}. Convert the value`);
  };
  await Promise.all(listTwins(tenant, selection).map(checkTwin));
  await checkPaths(tenant, selection);
  await compareWithNeighbors(tenant, selection, neighbors);
}

/** A stored index whose field was meant as a path has no values, so no query finds anything. One record shows that. */
async function checkPaths(tenant: Tenant, { index }: Selection): Promise<void> {
  if (!index?.fields.some((field) => demandsOf(tenant.table).dotted.includes(field))) return;
  const [first] = (await readerOf(tenant).range({ prefix: RECORDS }, { limit: 1 })).entries;
  if (first !== undefined) requireTopLevel(tenant, first.key, readRecord(tenant, first.key, first.value).shown);
}

/** Values sort by type first. So if any value has the type of the query, one of its two neighbors does. */
async function compareWithNeighbors(
  tenant: Tenant,
  selection: Selection,
  given: readonly string[] | null,
): Promise<void> {
  const { table } = tenant;
  const known = confirmed.getOrInsertComputed(table, () => new Set());
  const values = [...selection.fixed, selection.from];
  let neighbors = given;
  for (const [at, field] of (selection.index?.fields ?? [table.key]).entries()) {
    const type = typeOf(values[at]);
    if (type === undefined || (neighbors === null && known.has(type + field))) continue;
    neighbors ??= await readNeighbors(tenant, selection);
    const all = neighbors.map(valuesOf);
    if (all.some((each) => typeOf(each[at]) === type)) {
      known.add(type + field);
      continue;
    }
    const other = all.map((each) => typeOf(each[at])).find(Boolean);
    if (other === undefined || !isFirstWarning(`${VALUE_TYPE} ${table.name} ${field}`)) continue;
    const what = `no record has a ${type} in ${JSON.stringify(field)}, which a query asks for. Records have a ${other} there`;
    warn(Object.assign(new Error(tableError(tenant, "", what).message), { name: "QuorateWarning", code: VALUE_TYPE }));
  }
}

async function readNeighbors(tenant: Tenant, selection: Selection): Promise<readonly string[]> {
  const reader = readerOf(tenant);
  const { start, range } = await findSource(new TenantRecords(tenant, reader), selection);
  const pages = await Promise.all(
    [true, false].map((descending) =>
      reader.range({ prefix: start }, { after: range.from, descending, limit: 1, keysOnly: true }),
    ),
  );
  return pages.flatMap(({ entries }) => entries.map(({ key }) => key));
}

/**
 * Refuses a cursor of another index. A cursor does not name its index, and its form must not change, because programs
 * store cursors. A change of type is only a hint, since a field may take several types, so the cursor's record decides.
 */
async function checkCursor(
  tenant: Tenant,
  { index, fixed }: Selection,
  after: string,
  nearest: string | undefined,
): Promise<void> {
  const field = index?.fields[fixed.length];
  if (field === undefined || nearest === undefined) return;
  const [given, stored] = [typeOf(after), typeOf(valuesOf(nearest)[fixed.length])];
  if (given === undefined || stored === undefined || given === stored) return;
  const recordKey = RECORDS + splitFields(after)!.at(-1)!;
  const row = rowOf((await readerOf(tenant).get(recordKey))?.value ?? null);
  const hasCursor = (shape: IndexShape): boolean =>
    oldEntryKeyOf({ ...shape, id: 1, state: "built" }, recordKey, row)?.endsWith(after) === true;
  if (!hasCursor(index!) && demandsOf(tenant.table).indexes.some(hasCursor))
    throw tableError(tenant, "", '"after" comes from another index. Pass only the "next" of the same query');
}

function valuesOf(place: string): readonly string[] {
  return splitFields(place.replace(/^(?:index\/\d+|record)\//u, "")) ?? [];
}

function typeOf(encoded: string = NO_FIELD): string | undefined {
  return TYPES[encoded.charAt(0)];
}
