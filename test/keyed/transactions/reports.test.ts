import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeTuple } from "@quorate/base";
import { decodeReport, RANGES_MACHINE, rangesQueries } from "@quorate/keyed";
import { ALL_KEYS } from "@quorate/ranges";
import {
  ALL_ROOMS,
  attempt,
  decide,
  Group,
  reserve,
  reserveSlice,
  sliceOf,
  socialRooms,
  write,
} from "../../machine/keyed-group.ts";

test("rule 40: a group reports a span as owned, leaving or forwarded, and a transaction does not change that", () => {
  const [source, target] = [new Group(), new Group({ group: 3 })];
  source.move(sliceOf("a"), target);
  source.run(reserveSlice("m", sliceOf("b"), { attempt: attempt("m", { coordinator: 4 }) }));
  const reservedAt = source.revision;
  source.run(reserve("t", [write("c", "x")]));
  const placesOf = (key: string, group = source) => group.report({ kind: "places", ...sliceOf(key) }).places;
  assert.deepEqual(placesOf("a"), [
    { span: sliceOf("a").span, state: "forwarded", group: 3, revision: target.revision },
  ]);
  assert.deepEqual(placesOf("b"), [{ span: sliceOf("b").span, state: "leaving", group: 4, revision: reservedAt }]);
  assert.deepEqual(
    placesOf("c").map(({ state, group, revision }) => [state, group, revision]),
    [["owned", 2, source.revision]],
  );
  assert.deepEqual(placesOf("c", target), []);
});

test("only the owner measures a span, and only of a machine with keys", () => {
  const measure = (group: Group, machine: string) =>
    group.report({ kind: "measure", machine, span: ALL_KEYS, keysMax: 1, bytesMax: 1 });
  assert.throws(() => measure(new Group({ group: 3 }), "rooms"), { code: "WRONG_GROUP" });
  assert.throws(() => measure(new Group(), "notes"), { code: "BAD_COMMAND" });
});

test("a measurement names the first pinned position within its part", () => {
  // The position of "b" is below that of "c".
  const group = new Group({ machines: [socialRooms] });
  group.run(decide("t", [write("b", "x")]));
  group.call("c", "x");
  const pinned = (keysMax: number) => group.report({ kind: "measure", ...ALL_ROOMS, keysMax, bytesMax: 1e6 }).pinned;
  assert.deepEqual([pinned(1), pinned(2)], [null, sliceOf("c").span]);
});

test("the status has sizes only for machines with keys, and the oldest intents and outcomes come first", () => {
  const group = new Group();
  assert.deepEqual(group.status().sizes, [{ machine: "rooms", keys: 0, bytes: 0 }]);
  for (const key of ["a", "b"]) {
    group.run(decide(`decided ${key}`, []));
    group.run(reserve(key, [write(key, "x")]));
  }
  const { intents, outcomes } = group.unfinished(1);
  assert.deepEqual([intents.map((each) => each.attempt.id), outcomes.map(({ id }) => id)], [["a"], ["decided a"]]);
});

test("only a reserved slice can be exported", () => {
  const group = new Group();
  group.run(reserve("t", [write("a", "x")]));
  for (const id of ["t", "unknown"])
    assert.throws(() => group.report({ kind: "export", id, offset: 0, bytesMax: 9 }), { code: "WRONG_GROUP" });
});

test("an answer of another kind than the query is refused", () => {
  const answerTo = (query) => new Group().composite.query(RANGES_MACHINE, rangesQueries.encode(query));
  for (const bytes of [answerTo(null), answerTo({ kind: "status" }), encodeTuple([]), encodeTuple(null)])
    assert.throws(() => decodeReport("places", bytes), /^TypeError: expected an? (answer of kind|list)/);
});
