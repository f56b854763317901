/** Notices a query whose value or cursor has another type than the stored values, as after a URL, a form or JSON. */
import { MISSING, splitFields } from "@quorate/kv";
import { readPageDirectly } from "./read-directly.ts";
import { findSource, type ReadPage } from "./read-selection.ts";
import { listTwins, type Selection, type Twin } from "./selection.ts";
import { type AnyTable, readerOf, tableError, type Tenant, warnOnce } from "./tenant.ts";
import { TenantRecords } from "./tenant-records.ts";

/** By the first letter of an encoded value. */
const TYPES: Readonly<Record<string, string>> = { b: "boolean", d: "Date", n: "number", s: "string" };

/** The fields and types that are known to be stored, so that they cost no further reads. */
const confirmed = new WeakMap<AnyTable, Set<string>>();

export async function checkPageTypes(
  tenant: Tenant,
  selection: Selection,
  after: string | undefined,
  { stored, next, neighbors }: ReadPage,
  onlyWarns: boolean = false,
): Promise<void> {
  if (after) checkCursor(tenant, selection, after, stored[0]?.[0] ?? neighbors?.[0]);
  else if (stored.length === 0 && next === "") await explainEmpty(tenant, selection, neighbors, onlyWarns);
}

/**
 * Throws if records match the same value in another type. Warns if a field has only values of other types. The result
 * does not depend on these reads, so they are not part of a transaction.
 */
export async function explainEmpty(
  tenant: Tenant,
  selection: Selection,
  neighbors: readonly string[] | null,
  onlyWarns: boolean = false,
): Promise<void> {
  const checkTwin = async ({ selection: twin, field, type }: Twin): Promise<void> => {
    if ((await readPageDirectly(tenant, twin, { limit: 1 })).stored.length === 0) return;
    const what = `nothing matches, but some records would if the value of ${JSON.stringify(field)} were a ${type}`;
    if (!selection.isBasic && !onlyWarns) throw tableError(tenant, "", what);
    warnOnce(tenant, "", "VALUE_TYPE", what, field);
  };
  await Promise.all(listTwins(tenant, selection).map(checkTwin));
  await compareWithNeighbors(tenant, selection, neighbors);
}

/** Values sort by type first. So if any value has the type of the query, one of its two neighbors does. */
async function compareWithNeighbors(
  tenant: Tenant,
  selection: Selection,
  given: readonly string[] | null,
): Promise<void> {
  const { table } = tenant;
  const known = confirmed.get(table) ?? new Set<string>();
  confirmed.set(table, known);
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
    const what = `nothing matches, and the query has a ${type} for ${JSON.stringify(field)}, where records have a ${other}`;
    if (other !== undefined) warnOnce(tenant, "", "VALUE_TYPE", `${what}. Convert the value`, field);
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

/** A cursor does not name its index, and its form must not change, because programs store cursors. */
function checkCursor(tenant: Tenant, { index, fixed }: Selection, after: string, nearest: string | undefined): void {
  const field = index?.fields[fixed.length];
  if (field === undefined || nearest === undefined) return;
  const [given, stored] = [typeOf(after), typeOf(valuesOf(nearest)[fixed.length])];
  if (given === undefined || stored === undefined || given === stored) return;
  const what = `"after" has a ${given} for ${JSON.stringify(field)}, where records have a ${stored}`;
  warnOnce(tenant, "", "CURSOR", `${what}. Pass only the "next" of the same query`);
}

function valuesOf(place: string): readonly string[] {
  return splitFields(place.replace(/^(?:index\/\d+|record)\//u, "")) ?? [];
}

function typeOf(encoded: string = MISSING): string | undefined {
  return TYPES[encoded.charAt(0)];
}
