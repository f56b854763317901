import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";

import { MUTANTS } from "@quorate/sim/mutants";
import { REMOVALS } from "./removals.ts";

const PAGE = readFileSync(new URL("../../docs/reference/guarantees.md", import.meta.url), "utf8");
/** The text after "Test:", by the heading of the guarantee. */
const TESTS = new Map(
  PAGE.split(/^### /mu)
    .slice(1)
    .map((section) => [section.split("\n", 1)[0]!, /^- Test: (.*(?:\n {2}.*)*)/mu.exec(section)?.[1] ?? ""]),
);

/** Each bug with a guarantee, and the files, invariants and workload that find it. */
const BUGS = [
  ...REMOVALS.map(({ guarantee, without, test: file }) => ({ guarantee, what: without, finders: [file] })),
  ...MUTANTS.map(({ guarantee, what, expects, needs }) => ({
    guarantee,
    what,
    finders: needs === undefined ? expects : [...expects, needs],
  })),
].filter(({ guarantee }) => guarantee !== undefined);

test("each guarantee has a planted bug, and each such bug names a guarantee of the page", () => {
  assert.deepEqual(new Set(BUGS.map(({ guarantee }) => guarantee)), new Set(TESTS.keys()));
});

test("the bug of a guarantee is hunted only by tests that the page names for it", () => {
  for (const { guarantee, what, finders } of BUGS) {
    const words = (TESTS.get(guarantee!) ?? "").match(/[\w/.-]*\w/gu) ?? [];
    for (const finder of finders) assert.ok(words.includes(finder), `"${guarantee}" does not name ${finder}: ${what}`);
  }
});
