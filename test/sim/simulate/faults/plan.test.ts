import assert from "node:assert/strict";
import { test } from "node:test";
import { planRun } from "../../../../sim/src/simulate/faults/plan.ts";
import { explainUnstruck } from "../../../../sim/src/simulate/faults/unstruck.ts";
import { APPLICATION_FAULTS } from "../../../../sim/src/simulate/options.ts";

const drawn = (seed: number) => ({ seed, faults: null, calls: null, aimed: null });

test("the theme of a seed chooses the mode of its run, unless the options or a replay rule that mode out", () => {
  for (const { what, run, options = {}, mode } of [
    { what: "most themes", run: drawn(1), mode: "aimed" },
    { what: "a theme with lag", run: drawn(2), mode: "at-followers" },
    { what: "a theme with a schedule", run: drawn(8), mode: "mixed" },
    { what: "a second run", run: { ...drawn(2), aimed: [], hasSchedule: true }, mode: "scheduled" },
    { what: "a listed lag", run: drawn(2), options: { faults: ["lagging-node", "wipe"] }, mode: "at-followers" },
    { what: "no theme is left", run: drawn(1), options: { faults: ["wipe"] }, mode: "scheduled" },
    { what: "nothing to schedule", run: drawn(0), options: { faults: ["lost-reply"] }, mode: "aimed" },
    { what: "no nodes", run: drawn(0), options: { nodes: 0 }, mode: "aimed" },
    { what: "an empty list", run: drawn(8), options: { faults: [] }, mode: "scripted" },
    { what: "a shrunk run", run: { ...drawn(2), faults: [], aimed: [] }, mode: "at-followers" },
    { what: "a saved schedule", run: { ...drawn(2), faults: [3], aimed: [] }, mode: "scheduled" },
    { what: "a replay without aimed", run: { seed: 2, faults: null, calls: null }, mode: "scheduled" },
  ])
    assert.equal(planRun(run, options).mode, mode, what);
});

test("the full list of faults plans the same runs as the default", () => {
  for (const nodes of [0, 3])
    for (let seed = 0; seed < 40; seed++)
      assert.deepEqual(
        planRun(drawn(seed), { nodes, faults: [...APPLICATION_FAULTS] }),
        planRun(drawn(seed), { nodes }),
      );
});

test("a listed fault that has not struck is named with what it needs", () => {
  for (const { options, reasons } of [
    { options: {}, reasons: [] },
    { options: { faults: ["kill", "duplicate"] }, reasons: ["duplicate needs processes"] },
    { options: { faults: ["wipe", "conflict"], nodes: 0 }, reasons: ["wipe, conflict need nodes"] },
    { options: { faults: ["loss"], nodes: 0 }, reasons: ["loss needs nodes or processes"] },
    { options: { faults: ["wipe"], nodes: 1 }, reasons: ["wipe needs at least 3 nodes"] },
    { options: { faults: ["wipe"], seconds: 0 }, reasons: ["wipe needs more than 0 seconds"] },
    { options: { faults: ["wipe"] }, reasons: ["wipe needs more seeds or a longer load"] },
    {
      options: { faults: ["disk-stall"], nodes: 0, processes: {} },
      reasons: [
        "disk-stall needs a call of disk.append, an asynchronous sync of a file, or a commit in a database (or more seeds)",
      ],
    },
  ])
    assert.deepEqual(explainUnstruck(options, new Set(["kill"])), reasons);
});
