import assert from "node:assert/strict";
import { test } from "node:test";
import { lowerKnobs } from "@quorate/base";
import { positionOf } from "@quorate/ranges";
import * as fc from "fast-check";
import { PositionIndex } from "../../../packages/keyed/src/rooms/position-index.ts";

const INTERRUPTED = new Error("a block is missing");
/** Few positions, each with several keys. */
const KEYS = Array.from({ length: 200_000 }, (_, index) => `k${index}`).filter((key) => positionOf(key) < 8);

const steps = fc.array(
  fc.record({
    kind: fc.constantFrom("toggle", "toggle", "keysAt", "countAt"),
    key: fc.constantFrom(...KEYS),
    /** A scan yields so many keys before it is interrupted. */
    budget: fc.oneof(fc.nat(6), fc.constant(Infinity)),
  }),
  { maxLength: 80, size: "max" },
);

test("the index agrees with the keys, however small its window is, and whatever changes during a scan", async () => {
  const check = (initial: string[], windowKeys: number, program) => {
    const restoreKnobs = lowerKnobs({ "rows.windowKeysMax": windowKeys });
    const keys = new Set(initial);
    let left = 0;
    const index = new PositionIndex({
      *keysAfter(after) {
        for (const key of [...keys].filter((each) => each > after).sort()) {
          if (left-- <= 0) throw INTERRUPTED;
          yield key;
        }
      },
      rows: () => ({ isWhole: false, noteProgress() {}, readAhead() {} }),
    });
    try {
      for (const { kind, key, budget } of program) {
        left = budget;
        const position = positionOf(key);
        const expected = [...keys].filter((each) => positionOf(each) === position).sort();
        try {
          if (kind === "keysAt") assert.deepEqual((index.keysAt(position) ?? []).toSorted(), expected);
          else if (kind === "countAt") assert.equal(index.countAt(position), expected.length);
          else if (keys.delete(key)) index.delete(key);
          else if (keys.add(key)) index.add(key);
        } catch (error) {
          if (error !== INTERRUPTED) throw error;
        }
      }
    } finally {
      restoreKnobs();
    }
  };
  await fc.assert(fc.property(fc.subarray(KEYS), fc.integer({ min: 1, max: 12 }), steps, check), {
    seed: 1,
    numRuns: 300,
  });
});
