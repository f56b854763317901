import assert from "node:assert/strict";
import { test } from "node:test";
import { Tally } from "./tally.ts";

test("a soak adds up the turns of a model, and marks each condition that has held in none of them", () => {
  const tally = new Tally();
  tally.add({ name: "a", programs: 2, conditions: { rain: 1, snow: 0, hail: 0 }, failures: [] });
  tally.add({ name: "b", programs: 1, conditions: { hail: 1 }, failures: [] });
  tally.add({ name: "a", programs: 3, conditions: { rain: 0, snow: 2, hail: 0 }, failures: [] });
  assert.deepEqual(
    tally
      .describe()
      .join("\n")
      .split("\n")
      .map((line) => line.trim()),
    ["a: 5 programs", "1  rain", "2  snow", "MISSED  hail", "b: 1 programs", "1  hail"],
  );
});
