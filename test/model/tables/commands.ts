/** The tables of the model, and what their callers do. */
import { table } from "@quorate/app";
import fc from "fast-check";
import * as v from "valibot";

/** Clients of all releases run at once. Each has the index of `color`; the others come and go. */
export const SIZE_INDEXES = [null, ["size", "color"], "size"] as const;
const record = v.looseObject({ note: v.optional(v.string(), "none") });
const releasesOf = (name: string) =>
  SIZE_INDEXES.map((index) => table({ name, record, key: "id", indexes: index ? ["color", index] : ["color"] }));
export const TABLES = { items: releasesOf("items"), parts: releasesOf("parts") };

/** A place is a table and a tenant. These get their first records from the oldest release. */
export const FILLED_PLACES = ["items/a", "items/ab"];
export const PLACES = [...FILLED_PLACES, "items/new", "parts/a"];
/** In ascending order. Some are the start of others. */
export const IDS = [-10, -1.5, 0, 2, 10, "", "a", "a\0", "a\u0001"];
export const SIZES = [-1, 0, 2.5];

const some = (fields) => fc.record(fields, { requiredKeys: [] });
const named = (name: string, ...parameters: fc.Arbitrary<unknown>[]) => fc.tuple(fc.constant(name), ...parameters);

const place = fc.constantFrom(...PLACES, ...Array(6).fill(PLACES[0]));
const release = fc.nat(SIZE_INDEXES.length - 1);
const tableName = fc.constantFrom("items", "items", "items", "parts");
const id = fc.constantFrom(...IDS);
const anyId = fc.constantFrom(...IDS, -0, "2");
const color = fc.constantFrom("red", "red", "red", "re", "", false, true);
const size = fc.constantFrom(0, 0, ...SIZES);
const orNothing = (value: fc.Arbitrary<unknown>) => fc.oneof(value, value, value, fc.constantFrom(null, undefined));
const extra = fc.constantFrom(1, new Map([[1, new Set(["a"])]]), new Date(5), 2n ** 70n, "long".repeat(60));
const row = fc.record({ id, color: orNothing(color), size: orNothing(size), extra }, { noNullPrototype: true });
const badRow = fc.constantFrom({ id: true }, { id: NaN }, { color: "red" }, { id: 2, note: 1 }, { id: 2, color: [] });
const query = fc.oneof(fc.tuple(fc.constant("color"), color), fc.tuple(fc.constant("size"), size));
const commonSize = fc.constant(["size", 0]);
const paging = some({ limit: fc.integer({ min: 1, max: 4 }), descending: fc.boolean() });
/** The caller reads pages until it has this many records. */
const wanted = fc.constantFrom(1, 3, Infinity, Infinity);

const write = fc.oneof(named("put", row), named("put", row), named("put", row), named("delete", anyId));
const single = fc.oneof(named("get", anyId), named("nextNumber"));
const several = fc.oneof(
  named("getMany", fc.array(anyId, { maxLength: 3 })),
  named("list", paging, wanted),
  named("find", query, paging, wanted),
  named("find", query, paging, wanted),
  named("count", query),
);
const refused = named("putBad", badRow);
const writes = fc.array(write, { minLength: 5, maxLength: 5 });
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
  call: [8, release, place, fc.oneof(write, write, write, write, single, single, refused)],
  readSeveral: [6, release, place, several, pauseMs],
  transact: [12, release, fc.array(part, { minLength: 1, maxLength: 5, size: "max" }), ending],
  tenants: [1, tableName],
  buildIndexes: [1, fc.constantFrom(1, 2)],
  dropIndex: [1, fc.constantFrom(1, 2)],
  buildDuringWrites: [1, fc.constantFrom(1, 2), writes],
  readDuringWrites: [
    1,
    release,
    fc.oneof(several, named("find", fc.constant(["color", "red"]), paging, wanted)),
    writes,
  ],
  readDuringDrop: [
    1,
    fc.constantFrom(1, 2),
    fc.oneof(named("count", commonSize), named("find", commonSize, paging, wanted)),
    fc.constantFrom(1, 1, 2, 3),
    fc.boolean(),
  ],
  giveUp: [1, place, fc.oneof(write, single, several)],
} as const;
