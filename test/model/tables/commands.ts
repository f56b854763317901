/** The tables of the model, and what their callers do. */
import { typed } from "@quorate/app";
import * as fc from "fast-check";
import * as v from "valibot";
import { FAULTS } from "../harness/program.ts";
import { tableAllowingList } from "../../app/unnamed-indexes.ts";

/** By release. Clients of all releases run at once. Each has the index of `color`; these come and go. */
export const SIZE_INDEXES = [null, ["size", "color"], ["size", "due", "color"], ["size", "due", "color"]] as const;
export const NAMED_SINCE = 2;
export const UNIQUE_SINCE = 3;
const named = { byColor: ["color"], bySize: SIZE_INDEXES[NAMED_SINCE] };
const schema = v.looseObject({ stamp: v.number() });
const RELEASES = [
  { record: typed(), indexes: ["color"] },
  { record: schema, indexes: ["color", SIZE_INDEXES[1]] },
  { record: schema, indexes: named },
  { record: typed(), indexes: { ...named, bySlug: { unique: ["slug"] } } },
];

/** The only migration. It changes an indexed field, and undoes itself. */
export const flip = (record) => (typeof record.size === "number" ? { ...record, size: 0 - record.size } : record);
export const migrates = (place: string, release: number): boolean => place.startsWith("parts") && release >= 2;
export const isOutdated = (place: string, release: number) => migrates(place, Infinity) && !migrates(place, release);
const releasesOf = (name: string) =>
  RELEASES.map((each, release) =>
    tableAllowingList({ name, key: "id", ...each, ...(migrates(name, release) && { migrations: { flip } }) }),
  );
export const TABLES = { items: releasesOf("items"), parts: releasesOf("parts") };

/** A place is a table and a tenant. Moves cut this one between groups. */
export const MAIN_PLACE = "items/a";
/** Its keys sort before all that moves take, and it is never deleted. So the nodes check all raw writes. */
export const WHOLE_PLACE = "items/whole";
/** The later releases have a migration for it. */
export const MIGRATED_PLACE = "parts/a";
/** These get their first records from the oldest release. */
export const FILLED_PLACES = [MAIN_PLACE, WHOLE_PLACE, MIGRATED_PLACE];
export const PLACES = [...FILLED_PLACES, "items/new"];
/** In ascending order. Some are the start of others. */
export const IDS = [-10, -1.5, 0, 2, 2.5, "", "a", "a\0", "a\u0001"];
export const SIZES = [-1, 0, 2.5];

const some = (fields) => fc.record(fields, { requiredKeys: [], noNullPrototype: true });
const all = (fields) => fc.record(fields, { noNullPrototype: true });
const call = (name: string, ...parameters: fc.Arbitrary<unknown>[]) => fc.tuple(fc.constant(name), ...parameters);

const place = fc.constantFrom(...PLACES, WHOLE_PLACE, MIGRATED_PLACE, ...Array(4).fill(MAIN_PLACE));
const release = fc.constantFrom(0, 0, 1, 2, 2, 3, 3);
const tableName = fc.constantFrom("items", "items", "items", "parts");
const id = fc.constantFrom(...IDS);
const anyId = fc.constantFrom(...IDS, -0);
const color = fc.constantFrom("red", "red", "red", "re", "", false, true);
const size = fc.constantFrom(0, 0, ...SIZES);
const due = fc.constantFrom(new Date(-5), new Date(0), new Date(2e12));
const slug = fc.constantFrom("s", "s\0", "t", "u", 7);
const orNull = (value: fc.Arbitrary<unknown>) => fc.oneof(value, value, fc.constant(null));
const orNothing = (value: fc.Arbitrary<unknown>) => fc.oneof(value, value, value, fc.constantFrom(null, undefined));
const extra = fc.constantFrom(1, new Map([[1, new Set(["a"])]]), new Date(5), 2n ** 70n, "long".repeat(60));
const fields = { color: orNothing(color), size: orNothing(size), due: orNothing(due), slug: orNothing(slug), extra };
const row = all({ id, ...fields });
const badRow = fc.constantFrom({ id: true }, { id: NaN }, { color: "red" }, { id: 2, color: [] });

const boundsOf = (value: fc.Arbitrary<unknown>) =>
  fc
    .tuple(fc.subarray(["gt", "gte"], { maxLength: 1 }), fc.subarray(["lt", "lte"], { maxLength: 1 }), value, value)
    .map(([lower, upper, from, end]) =>
      Object.fromEntries([...lower.map((name) => [name, from]), ...upper.map((name) => [name, end])]),
    );
const query = (index: string, ...wheres) => call("query", fc.constant(index), fc.oneof(...wheres.map(all)));
const text = fc.constantFrom("", "a", "a\0", "re", "red");
export const withoutUnique = fc.oneof(
  call("all", fc.oneof(boundsOf(size), boundsOf(text))),
  query("byColor", { color: orNull(color) }, { color: boundsOf(text) }),
  query("bySize", {}, { size: orNull(size) }, { size: boundsOf(size) }),
  query("bySize", { size, due: orNull(due) }, { size, due: boundsOf(due) }, { size, due: orNull(due), color }),
);
const selection = fc.oneof(withoutUnique, withoutUnique, query("bySlug", {}, { slug: orNull(slug) }));
const byField = fc.oneof(fc.tuple(fc.constant("color"), color), fc.tuple(fc.constant("size"), size));
const commonSize = fc.constant(["size", 0]);
const paging = some({ limit: fc.integer({ min: 1, max: 4 }), descending: fc.boolean() });
/** The caller reads pages until it has this many records. */
const wanted = fc.constantFrom(1, 3, Infinity, Infinity);

const [put, update, remove] = [call("put", row), call("update", anyId, some(fields)), call("delete", anyId)];
export const write = fc.oneof(put, put, put, update, update, call("insert", row), remove);
const single = fc.oneof(call("get", anyId), call("nextNumber"));
/** What the body of a request may have in place of a value. */
const operator = fc.constantFrom({}, { gt: "" }, { lte: "z" }, null, undefined, ["red"]);
export const several = fc.oneof(
  call("first", fc.constant("byColor"), all({ color: fc.oneof(color, color, operator) })),
  call("getMany", fc.array(anyId, { maxLength: 3 })),
  call("list", paging, wanted),
  call("find", byField, paging, wanted),
  call("count", byField),
  call("pages", selection, paging, wanted),
  call("pages", selection, paging, wanted),
  call("iterate", selection),
  call("countAll", selection),
);
const refused = call("putBad", badRow);
const junk = fc.constantFrom("no record", "another key", "bad field", "expires");
const writes = fc.array(write, { minLength: 5, maxLength: 5 });
/** The requests of a build or a migration between two writes. One of its steps has about five. */
const gap = fc.integer({ min: 2, max: 6 });
const pauseMs = fc.constantFrom(0, 0, 0, 5, 40);
/** Reads and writes are drawn apart, so most writes are blind, and most reads guard no write. */
const part = fc.tuple(place, fc.oneof(write, write, write, write, single, several, several, several, refused), pauseMs);
const ending = fc.constantFrom(
  {},
  {},
  {},
  {},
  { throws: true },
  { key: "a" },
  { key: "b" },
  { key: "b", throws: true },
);

export const COMMANDS = {
  call: [10, release, place, fc.oneof(write, write, write, write, write, single, single, refused)],
  writeRaw: [2, fc.oneof(put, put, remove, call("putJunk", junk))],
  readSeveral: [7, release, place, several, pauseMs],
  transact: [12, release, fc.array(part, { minLength: 1, maxLength: 5, size: "max" }), ending],
  tenants: [1, tableName],
  deleteTenant: [1, release, fc.constantFrom(MAIN_PLACE, MIGRATED_PLACE, "items/new")],
  buildIndexes: [1, fc.constantFrom(1, 2)],
  dropIndex: [1, fc.constantFrom(1, 2)],
  buildDuringWrites: [1, fc.constantFrom(1, 2), fc.constantFrom(MAIN_PLACE, WHOLE_PLACE), writes, gap],
  migrateDuringWrites: [1, fc.constantFrom(0, NAMED_SINCE, NAMED_SINCE, UNIQUE_SINCE), writes, gap],
  changeDefinition: [
    2,
    all({
      requests: fc.oneof(fc.integer({ min: 2, max: 6 }), fc.integer({ min: 7, max: 30 })),
      mail: fc.constantFrom(null, "a", "E"),
      givesUp: fc.boolean(),
    }),
  ],
  watchDuringWrites: [1, withoutUnique, paging, writes],
  takeSlugTwice: [1, fc.constantFrom(MAIN_PLACE, "items/new"), release],
  readDuringWrites: [
    1,
    release,
    fc.oneof(several, call("find", fc.constant(["color", "red"]), paging, wanted)),
    writes,
  ],
  readDuringDrop: [
    1,
    fc.constantFrom(1, 2),
    fc.oneof(call("count", commonSize), call("find", commonSize, paging, wanted)),
    fc.constantFrom(1, 1, 2, 3),
    fc.boolean(),
  ],
  giveUp: [1, place, fc.oneof(write, single, call("list", paging, wanted), call("count", byField))],
  move: [3, ...FAULTS["move"]!.slice(1)],
  trap: [1, ...FAULTS["trap"]!.slice(1)],
} as const;
