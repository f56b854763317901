import assert from "node:assert/strict";
import { test } from "node:test";

import { sampleRows } from "../../abridged.ts";
import { BUGS } from "./bugs.ts";
import { explorePlanted } from "./run-planted.ts";

for (const [name, invariants] of sampleRows([
  ["5", ["A3"]],
  ["6", ["A3"]],
  ["7", ["B3", "C1"]],
  ["11", ["B3", "B2", "C1"]],
  ["12", ["C2"]],
  ["35", ["B3", "C1"]],
  ["early", ["B3", "C1"]],
  ["no-promise", ["A1"]],
  ["campaigns", ["B1"]],
] as const)) {
  const bug = BUGS.find((one) => one.name === name)!;
  test(`the explorer finds it when ${bug.what}`, async () => {
    const { violations, violated } = await explorePlanted(bug, ["--states-max", "300000"]);
    assert.equal(violations, 1);
    assert.ok((invariants as readonly string[]).includes(violated[0]!.invariant), JSON.stringify(violated));
  });
}
