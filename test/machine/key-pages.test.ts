import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeCbor, encodeCbor, fromReducer } from "@quorate/machine";
import { positionOf, POSITIONS } from "@quorate/ranges";
import { OneReducer } from "./one-reducer.ts";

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
