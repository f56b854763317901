/** Reads all pages of a query while a rival writes between its requests. */
import assert from "node:assert/strict";
import { isDeepStrictEqual } from "node:util";
import type { Caller, Run } from "../harness/run.ts";
import { amid, type Race } from "../races/amid.ts";
import { type KnownTenant, placeOf, selectFrom, show, type Wanted } from "./known-tenant.ts";

export async function walkPages(run: Run, tenant: KnownTenant, { client }: Caller, wanted: Wanted, races: Race[]) {
  const began = tenant.acknowledged;
  const found = [];
  let pageCount = 0;
  await amid(run, client, races, async () => {
    for (let after: string | undefined; after !== ""; pageCount++) {
      const oldest = tenant.acknowledged;
      const page = await tenant.queryOf(client, wanted).page({ ...wanted.paging, after });
      assert.ok(page.records.length <= (wanted.paging.limit ?? Infinity) && page.next !== after, show(page));
      assert.equal(new Set(page.records.map(({ id }) => id)).size, page.records.length, "a page has a record twice");
      tenant.judgeSnapshot(oldest, { ...wanted, cursor: found.at(-1) }, page);
      if (tenant.acknowledged > oldest) run.hit("write during the read of a page");
      found.push(...page.records);
      after = page.next;
    }
  });
  // This holds for a split tenant too.
  const selected = tenant.versions.slice(began).map((records) => selectFrom(records!.values(), wanted));
  const context = show({ wanted, found, selected });
  assert.deepEqual(found, selectFrom(found, wanted), `a record is out of order, or does not match: ${context}`);
  const places = found.map((record) => placeOf(wanted, record));
  assert.equal(new Set(places).size, places.length, `a record is repeated: ${context}`);
  const isWritten = (record) => selected.flat().some((each) => isDeepStrictEqual(each, record));
  assert.ok(found.every(isWritten), `a record is too old: ${context}`);
  // A record that moves may be missed only between two pages.
  const identify = (record): string => (pageCount === 1 ? JSON.stringify(record.id) : placeOf(wanted, record));
  const isIn = (records, record) => records.some((each) => identify(each) === identify(record));
  for (const record of selected[0]!)
    assert.ok(isIn(found, record) || !selected.every((each) => isIn(each, record)), `a record is missing: ${context}`);
}

/** A count is exact unless records change during it. Each of those may be missed, or met twice. */
export async function countAmid(run: Run, tenant: KnownTenant, { client }: Caller, wanted: Wanted, races: Race[]) {
  const began = tenant.acknowledged;
  const count = await amid(run, client, races, () => tenant.queryOf(client, wanted).count());
  const versions = tenant.versions.slice(began).map((records) => selectFrom(records!.values(), wanted));
  const places = versions.map((records) => records.map((record) => placeOf(wanted, record)));
  const steady = places[0]!.filter((place) => places.every((each) => each.includes(place)));
  assert.ok(count >= steady.length && count <= new Set(places.flat()).size, show({ wanted, count, places }));
}
