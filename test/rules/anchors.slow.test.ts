import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { test } from "node:test";
import { fileURLToPath } from "node:url";

import { matchesOf, MUTANTS, type Patch } from "@quorate/sim/mutants";
import { BUGS } from "../paxos/explore/bugs.ts";
import { REMOVALS } from "./removals.ts";
import { typeErrorsOf } from "./type-errors.ts";

/** Those of consensus and of storage. */
const RULES = [
  ...Array.from({ length: 29 }, (_, index) => index + 1),
  54,
  55,
  56,
  57,
  58,
  59,
  60,
  61,
  62,
  63,
  67,
  68,
  70,
  76,
];

test("each place at which a rule is taken out, or a bug of the explorer planted, occurs exactly once in the sources", () => {
  const wrong = [...REMOVALS, ...BUGS]
    .flatMap(({ patches }) => patches)
    .map((patch) => ({ file: patch.file, anchor: patch.anchor, matches: matchesOf(patch) }))
    .filter(({ matches }) => matches !== 1);
  assert.deepEqual(wrong, []);
});

test("the sources compile without each rule and with each planted bug, so that no patch uses a name that is gone", () => {
  const sets = new Map<string, readonly Patch[]>([
    ...REMOVALS.map(({ without, patches }, index) => [`removal ${index}, ${without}`, patches] as const),
    ...MUTANTS.map(({ id, patches }) => [`planted bug ${id}`, patches] as const),
  ]);
  // The control comes first, so its error must also stay out of the later sets.
  const control = { file: "packages/base/src/on-abort.ts", anchor: "listenTo(signal);", replacement: "gone(signal);" };
  assert.deepEqual(typeErrorsOf(new Map([["control", [control]], ...sets])), ["control: Cannot find name 'gone'."]);
});

test("every rule has a removal, and every removal a test that is there", () => {
  const rules = new Set(REMOVALS.map(({ rule }) => rule));
  const missing = RULES.filter((rule) => !rules.has(rule));
  assert.deepEqual(missing, []);
  const lost = REMOVALS.map((removal) => removal.test).filter(
    (file) => !existsSync(fileURLToPath(new URL(`../../${file}`, import.meta.url))),
  );
  assert.deepEqual(lost, []);
});
