import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeCbor, encodeCbor } from "@quorate/base";
import { fromReducer, keyed } from "@quorate/machine";
import { positionOf, POSITIONS } from "@quorate/ranges";
import { OneReducer } from "../../one-reducer.ts";
import { readPage } from "../../../../packages/machine/src/rooms/keyed/key-pages.ts";
import { Group, reserve, reserveSlice, sliceOf, write } from "../../keyed-group.ts";

const texts = fromReducer({
  name: "texts",
  version: 1,
  initial: "",
  apply: (_text, length: number) => ["x".repeat(length), null],
});

test("pages end at their limit of rooms or of bytes, and together have each matching room once", () => {
  const machine = new OneReducer(texts, { isKeyed: true });
  // With its CBOR header, each state has 512 KiB. A page ends once it has more.
  for (const key of ["a", "b1", "b2", "b3", "c"]) machine.call((512 << 10) - 5, key);
  const readAll = (fields: object): string => {
    const query = { kind: "page", positions: [[0, POSITIONS]], prefix: "", limit: 9, content: "keys", ...fields };
    const pages: string[] = [];
    for (let after: string | null = ""; after !== null;) {
      const bytes = machine.log.composite.query("texts", encodeCbor({ ...query, after }));
      const page = decodeCbor(bytes) as { keys: string[]; next: string | null };
      pages.push(page.keys.join(" "));
      after = page.next;
    }
    return pages.join(" | ");
  };
  assert.equal(readAll({}), "a b1 b2 b3 c");
  assert.equal(readAll({ limit: 3 }), "a b1 b2 | b3 c");
  assert.equal(readAll({ content: "states" }), "a b1 | b2 b3 | c");
  assert.equal(readAll({ content: "states", prefix: "b" }), "b1 b2 | b3");
  assert.equal(readAll({ positions: [[positionOf("b2"), positionOf("b2") + 1]] }), "b2");
});

const PAGE = { kind: "page", positions: [[0, POSITIONS]], prefix: "", after: "", limit: 9, content: "keys" };

test("rule 30: a page ends before a reserved room, which then is read alone, whether it exists or not", () => {
  const group = new Group();
  for (const key of ["a", "b", "c", "e"]) group.call(key, "x");
  const arrivedAt = group.revision;
  group.run(reserve("t", [write("d", "y"), write("b", "y")]));
  const page = (fields, waitsUpTo = arrivedAt) => {
    const { keys, next } = group.ask({ ...PAGE, ...fields }, waitsUpTo);
    return `${keys.join("")} > ${next}`;
  };
  assert.deepEqual(
    ["", "a", "b", "c", "d"].map((after) => page({ after })),
    ["a > a", "b > b", "c > c", " > d", "e > null"],
  );
  assert.deepEqual([page({ prefix: "c" }), page({}, 0)], ["c > null", "abce > null"]);
  assert.throws(() => page({ after: "a" }, group.revision), { code: "OVERLOADED" });
});

test("rule 30: a page waits for a slice that moves within its positions, and has no room at their end", () => {
  const group = new Group();
  for (const key of ["a", "b"]) group.call(key, "x");
  group.run(reserveSlice("m", sliceOf("a")));
  assert.throws(() => group.ask(PAGE, 1), { code: "OVERLOADED" });
  assert.deepEqual(group.ask({ ...PAGE, positions: [[0, positionOf("a")]] }, 1).keys, ["b"]);
});

test("a page has the states or the answers that it asks for", () => {
  const lengths = keyed(
    fromReducer({ ...texts.reducer, name: "rooms", query: (text, query, { key }) => `${key} ${query} ${text}` }),
  );
  const group = new Group({ machines: [lengths] });
  group.call("a", 2);
  const valuesOf = (content) => group.ask({ ...PAGE, content }).values;
  assert.deepEqual(["keys", "states", { query: "has" }].map(valuesOf), [[], ["xx"], ["a has xx"]]);
});

test("a page scans at most 20,000 rooms", () => {
  const rows = { pageRowsMax: Infinity };
  const pageOf = (count: number) =>
    readPage("m", { after: () => Array(count).fill({ key: "a" }), rows }, null, { ...PAGE, positions: [] });
  assert.deepEqual([pageOf(20_000).next, pageOf(20_001).next], [null, "a"]);
});
