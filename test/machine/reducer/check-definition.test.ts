import assert from "node:assert/strict";
import { test } from "node:test";
import { runInThisContext } from "node:vm";
import { fromReducer } from "@quorate/machine";
import { isSloppy } from "../../../packages/machine/src/reducer/check-definition.ts";

const reducer = { name: "m", version: 2, initial: 0, apply: (state: number) => [state, 0] };
const ending = { sessionEnded: (state: number) => state };

test("a definition with a field out of its range is refused", () => {
  const good = [
    { dates: false, effects: true },
    ending,
    ...[1, 2].map((sessionEndedSince) => ({ ...ending, sessionEndedSince })),
  ];
  const bad = [
    { dates: 1 },
    { effects: "yes" },
    ...[0, 1.5, 3].map((sessionEndedSince) => ({ ...ending, sessionEndedSince })),
  ];
  for (const fields of good) fromReducer({ ...reducer, ...fields });
  for (const fields of bad) assert.throws(() => fromReducer({ ...reducer, ...fields }), { code: "BAD_OPTION" });
});

test("a definition counts as sloppy if one of its functions is, or the code that defines it", () => {
  const sloppy = runInThisContext("(function (state) { return state; })");
  const defineSloppily = runInThisContext(
    "((define, definition) => { const made = define(definition); return made; })",
  );
  assert.equal(isSloppy(fromReducer({ ...reducer }).reducer), false);
  assert.equal(isSloppy(fromReducer({ ...reducer, sessionEnded: sloppy }).reducer), true);
  assert.equal(isSloppy(defineSloppily(fromReducer, { ...reducer }).reducer), true);
});
