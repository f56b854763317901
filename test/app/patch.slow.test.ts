import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { encodeCbor } from "@quorate/base";
import { encodeSealed, expand, SEALED_STATES } from "@quorate/machine";
import { applyChange, describeChange, encodeFiring } from "../../packages/app/src/run-records/run-record.ts";
import { assertCoverage } from "../seeded-random.ts";

const roomOf = (state) => SEALED_STATES.keep({ state, migration: "", fields: "", timerMs: null, stamp: 1 });

/** Few values, so that they repeat. The long text makes its containers heavy enough for a patch. */
const leaf = fc.constantFrom(0, -0, NaN, 1, "", "1", "x".repeat(300), null, undefined, 1n, new Date(5));
const key = fc.oneof(fc.nat(20), fc.constantFrom("a", "b", "c", "01", "-1", "length", "constructor"));
const KINDS = {
  list: (entries) => entries.map(([, part]) => part),
  set: (entries) => new Set(entries.map(([, part]) => part)),
  object: (entries) => Object.fromEntries(entries),
  map: (entries) => new Map(entries),
};
const containerOf = (part, maxLength) =>
  fc
    .tuple(fc.constantFrom(...Object.values(KINDS)), fc.array(fc.tuple(key, part), { maxLength, size: "max" }))
    .map(([build, entries]) => build(entries));
const small = fc.oneof(leaf, containerOf(leaf, 8));
const large = containerOf(fc.oneof(leaf, containerOf(small, 8)), 40);

const EDITS = {
  insert: (entries, at, { entry }) => entries.toSpliced(at, 0, entry),
  replace: (entries, at, { entry }) => entries.toSpliced(at, 1, [entries[at]?.[0] ?? entry[0], entry[1]]),
  remove: (entries, at, { other }) => entries.toSpliced(at, 1 + (other % 3)),
  repeat: (entries, at, { other }) => entries.toSpliced(other % 9, 0, ...entries.slice(at, at + 3)),
  rotate: (entries, at) => [...entries.slice(at), ...entries.slice(0, at)],
  reverse: (entries) => entries.toReversed(),
};
const edit = fc.record({
  name: fc.constantFrom(...Object.keys(EDITS)),
  path: fc.array(fc.nat(100), { minLength: 1, maxLength: 3 }),
  other: fc.nat(100),
  entry: fc.tuple(key, small),
});

/** Keeps the references of all that it does not change, as a draft does. */
function edited(value, { path: [place, ...path], ...rest }) {
  if (typeof value !== "object" || value === null || value instanceof Date) return rest.entry[1];
  const kind = Array.isArray(value)
    ? "list"
    : value.constructor === Set
      ? "set"
      : value instanceof Map
        ? "map"
        : "object";
  const entries = kind === "object" ? Object.entries(value) : [...value.entries()];
  const at = place % Math.max(1, entries.length);
  if (path.length === 0 || entries.length === 0) return KINDS[kind](EDITS[rest.name](entries, at, rest));
  return KINDS[kind](entries.with(at, [entries[at][0], edited(entries[at][1], { path, ...rest })]));
}

test("a change turns the old room into one that encodes like the new room", async () => {
  let patches = 0;
  const rounds = fc.array(fc.array(edit, { minLength: 1, maxLength: 6 }), { minLength: 1, maxLength: 3 });
  const property = fc.property(large, rounds, (state, all) => {
    let inRunner = roomOf(state);
    let inLog = SEALED_STATES.decode(new Uint8Array(encodeSealed(inRunner)));
    for (const edits of all) {
      const next = roomOf(edits.reduce(edited, inRunner.state));
      const { change } = describeChange(inRunner, next);
      [inRunner, inLog] = [next, applyChange(inLog, change)];
      // Unlike `encodeSealed`, it does not record which objects are one, and neither does a patch.
      assert.deepEqual(encodeCbor(expand(inLog)), encodeCbor(next));
      if (change[0].length > 0) patches++;
    }
  });
  await fc.assert(property, { seed: 1, numRuns: 300 });
  assertCoverage(patches > 300, `only ${patches} changes were patches`);
});

test("the run record for a change of one of 5,000 items has less than 200 bytes", () => {
  const items = Array.from({ length: 5_000 }, (_, id) => [`item ${id}`, { id, name: `item ${id}` }]);
  for (const [kind, build] of Object.entries(KINDS)) {
    const old = roomOf(build(items));
    for (const name of ["insert", "replace", "remove"]) {
      const next = roomOf(
        edited(old.state, { name, path: [2_500], other: 0, entry: ["new", { id: -1, name: "new" }] }),
      );
      const { length } = encodeFiring(old, next, { deploy: 1, dateMs: Date.UTC(2031, 0) }, []);
      assert.ok(length < 200, `${name} in a ${kind}: ${length} bytes`);
    }
  }
});
