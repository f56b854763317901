import assert from "node:assert/strict";
import { test } from "node:test";
import { INVARIANTS } from "@quorate/sim";
import { CASES } from "./cases.ts";
import { GROUP_CASES } from "./group-cases.ts";
import { LEASE_CASES } from "./lease-cases.ts";
import { Scene } from "./scene.ts";

/**
 * Invariants that are checked at the end of a run or by the run itself. Their tests are with those
 * of runs and histories.
 */
const ELSEWHERE = [
  "D10",
  "D8",
  "D9",
  "G10",
  "G7",
  "I12",
  "J1",
  "J9",
  "K10",
  "K11",
  "K7",
  "L1",
  "M5",
  "N1",
  "N2",
  "N3",
  "N4",
  "P3",
  "P4",
  "P5",
  "P7",
  "S1",
  "S2",
  "T1",
  "U1",
  "W2",
  "W4",
  "X1",
  "X2",
  "X3",
];

const ALL_CASES = [...CASES, ...GROUP_CASES, ...LEASE_CASES];

for (const { id, before, broken, witness, machines, others = [] } of ALL_CASES) {
  test(`${id} is found when it is broken, and not before: ${INVARIANTS[id]}`, () => {
    const scene = new Scene(machines);
    before(scene);
    assert.deepEqual(scene.witnesses, [], "nothing is wrong yet");
    broken(scene);
    const first = scene.found.findIndex((each) => !others.some((other) => other === each));
    assert.equal(scene.found[first], id, scene.witnesses.join("\n"));
    assert.match(scene.witnesses[first]!, witness);
  });
}

test("every invariant of the log has a case in which it is broken", () => {
  const covered = [...new Set([...ALL_CASES.map(({ id }) => id as string), ...ELSEWHERE])].sort();
  const ids = Object.keys(INVARIANTS);
  // Those from D11 on belong to scenarios.
  assert.deepEqual(covered, ids.slice(0, ids.indexOf("D11")).sort());
});
