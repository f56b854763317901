import assert from "node:assert/strict";
import { test } from "node:test";
import { SectorStates } from "../../../packages/log/src/wal/sector-stamp.ts";
import { StraySectors } from "../../../packages/log/src/wal/stray-sectors.ts";
import { classifyEnd, isTorn } from "../../../packages/log/src/wal/torn-or-corrupt.ts";

const STATES = { w: "written", o: "old", u: "unexpected" };

/** Each text has a letter for each sector of one segment. Its tail begins at the bar. */
const tailsOf = (texts) =>
  texts.map((text, at) => ({
    segment: at + 1,
    from: text.indexOf("|") * 504,
    sectors: new SectorStates(
      0,
      Array.from(text.replace("|", ""), (letter) => STATES[letter]),
    ),
  }));

const noStrays = () => new StraySectors(new Map(), []);

/** A stray in the header of segment 1 that belongs in this sector. */
const strayFor = (sector) =>
  Object.assign(noStrays(), {
    intendedAtOrAfter: () => [
      { foundAt: { segment: 1, offset: 0 }, intendedPlace: { segment: 1, offset: sector * 504 } },
    ],
  });

for (const [texts, state, isInFirstTail] of [
  [["ww|oo", "w|ooo"], "clean", true],
  [["ww|ow", "w|ooo"], "torn", true],
  [["ww|uo", "w|ooo"], "corrupt", true],
  [["ww|oo", "w|uuo"], "torn", false],
  [["ww|oo", "w|uuu"], "corrupt", false],
  [["ww|oo", "w|uwo"], "corrupt", false],
] as const)
  test(`the end ${texts.join(" ")} is ${state}`, () => {
    const end = classifyEnd(tailsOf(texts), noStrays());
    assert.deepEqual([end.state, end.isInFirstTail], [state, isInFirstTail]);
  });

test("a stray that belongs at the end makes it corrupt, and the log continues behind that place", () => {
  const resumesAt = { segment: 1, offset: 3 * 504 };
  assert.deepEqual(classifyEnd(tailsOf(["uw|oo"]), strayFor(2)), {
    state: "corrupt",
    unitsMax: 2,
    resumesAt,
    isInFirstTail: false,
  });
});

test("a damaged last unit is torn only if it has an old sector, which no stray explains, and nothing follows it", () => {
  const unit = { segment: 1, offset: 504, end: 3 * 504 };
  assert.equal(isTorn(unit, tailsOf(["wwo|o", "w|o"]), noStrays()), true);
  assert.equal(isTorn(unit, tailsOf(["wwo|o", "w|o"]), strayFor(2)), false);
  for (const texts of [["www|o"], ["wwo|w"], ["wwo|o", "w|u"]])
    assert.equal(isTorn(unit, tailsOf(texts), noStrays()), false);
});
