/** Selects records by any fields. A built index narrows the search, but none is built for it. */
import { isDeepStrictEqual } from "node:util";

import { isPlainObject, MISSING } from "@quorate/app";
import { fieldOf, type Row } from "@quorate/kv";
import { badOption, lastMigrationOf, type OpenTenant } from "./open-tenant.ts";
import { showValue } from "./record-json.ts";

type Test = (value: unknown) => boolean;

const BOUNDS: ReadonlyMap<string, (value: never, bound: never) => boolean> = new Map([
  ["gt", (value, bound) => value > bound],
  ["gte", (value, bound) => value >= bound],
  ["lt", (value, bound) => value < bound],
  ["lte", (value, bound) => value <= bound],
]);

/** Yields the records whose fields have the values of `where`, or are within its bounds. */
export async function* findRecords(tenant: OpenTenant, where: Row): AsyncGenerator<Row> {
  const tests = Object.entries(where).map(([field, wanted]) => ({ field, test: testOf(field, wanted) }));
  const types = new Map(tests.map(({ field }) => [field, new Set<string>()]));
  let [hasRead, hasFound] = [false, false];
  for await (const record of readCandidates(tenant, where)) {
    hasRead = true;
    for (const [field, seen] of types) seen.add(typeOf(fieldOf(record, field)));
    if (!tests.every(({ field, test }) => test(fieldOf(record, field)))) continue;
    hasFound = true;
    yield record;
  }
  if (hasFound || !hasRead) return;
  // An empty result must not hide that "1" was written for 1, or a text for a date.
  for (const [field, seen] of types) {
    const wanted = typeOf(isPlainObject(where[field]) ? Object.values(where[field])[0] : where[field]);
    const others = [...seen].filter((type) => type !== "null");
    if (wanted !== "null" && others.length > 0 && !seen.has(wanted))
      throw badOption(
        `nothing matches, because ${JSON.stringify(field)} has the type ${others.join(" or ")}, not ${wanted}`,
      );
  }
}

function testOf(field: string, wanted: unknown): Test {
  if (!isPlainObject(wanted)) return (value) => isDeepStrictEqual(value ?? null, wanted);
  const bounds = Object.entries(wanted);
  if (bounds.length === 0 || !bounds.every(([name, bound]) => BOUNDS.has(name) && isOrdered(bound))) {
    const rule = "must be a value, or have gt, gte, lt or lte with a text, a number or a date";
    throw badOption(`the condition for ${JSON.stringify(field)} ${rule}, but is ${showValue(wanted)}`);
  }
  return (value) =>
    bounds.every(
      ([name, bound]) => typeOf(value) === typeOf(bound) && BOUNDS.get(name)!(value as never, bound as never),
    );
}

async function* readCandidates(
  { quorate, name, stored, definition, limit }: OpenTenant,
  where: Row,
): AsyncGenerator<Row> {
  const asStored = stored.definition(definition.key);
  const { indexes, named = [] } = asStored;
  const records = quorate.table({ ...definition, indexes, named }).at(name, limit);
  const isFixed = (field: string): boolean =>
    Object.hasOwn(where, field) && ["string", "number", "boolean", "date", "null"].includes(typeOf(where[field]));
  const fixedOf = (fields: readonly string[]): readonly string[] =>
    fields.filter((_, place) => fields.slice(0, place + 1).every(isFixed));
  // A query by an index would first migrate the records.
  if (!stored.isMigrated || lastMigrationOf(definition) !== lastMigrationOf(asStored)) return yield* records.all();
  const [best] = named
    .map((index, place) => ({ index: index.name, fixed: fixedOf(indexes[place]!) }))
    .sort((one, other) => other.fixed.length - one.fixed.length);
  if (best !== undefined && best.fixed.length > 0)
    return yield* records.query(
      best.index,
      Object.fromEntries(best.fixed.map((field) => [field, where[field] ?? MISSING])),
    );
  const field = indexes.map(([first]) => first!).find((first) => isFixed(first) && typeof where[first] !== "object");
  if (field === undefined) return yield* records.all();
  for (let after: string | undefined; after !== "";) {
    const page = await records.find(field, where[field]!, { after });
    yield* page.records;
    after = page.next;
  }
}

function isOrdered(value: unknown): boolean {
  return ["string", "number", "bigint", "date"].includes(typeOf(value));
}

function typeOf(value: unknown): string {
  return value === null || value === undefined ? "null" : value instanceof Date ? "date" : typeof value;
}
