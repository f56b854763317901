import assert from "node:assert/strict";
import { test } from "node:test";
import { runCampaign, COVERAGE_EVENTS } from "@quorate/sim";
import { uncoveredEvents } from "../../../sim/src/facts/coverage.ts";

test("a campaign counts its runs, takes some of them twice, and tells what they covered", async () => {
  const seen: number[] = [];
  const result = await runCampaign({
    seed: 14,
    seeds: 3,
    seconds: 0,
    calmSeconds: 0,
    nodes: 3,
    without: ["blackout"],
    plant: "none",
    forMs: Infinity,
    shrink: { runsMax: 0 },
    progress: (runs) => seen.push(runs),
    failed: ({ failure }) => assert.fail(failure.witness),
  });
  assert.deepEqual(seen, [1, 2, 3]);
  assert.equal(result.runs, 3);
  assert.equal(result.violations, 0);
  assert.equal(result.repeatedRuns, 1);
  assert.equal(result.divergedRuns, 0);
  assert.ok(result.simulatedSeconds >= 9);
  assert.ok(result.events > 1000 && result.operations > 0);
  assert.deepEqual(
    Object.keys(result.coverage).filter((name) => !name.startsWith("moment ")),
    [...COVERAGE_EVENTS],
  );
});

test("a long campaign misses what it never hit, unless it is short or was kept from it", () => {
  const counts = new Map<string, number>(COVERAGE_EVENTS.map((name) => [name, name === "ballot rejected" ? 0 : 1]));
  const wishes = { seconds: 30, nodes: 0, without: [], plant: "none" } as const;
  assert.deepEqual(uncoveredEvents(counts, 5000, wishes), ["ballot rejected"]);
  assert.deepEqual(uncoveredEvents(counts, 4999, wishes), []);
  assert.deepEqual(uncoveredEvents(counts, 5000, { ...wishes, nodes: 1 }), []);
  assert.deepEqual(uncoveredEvents(counts, 5000, { ...wishes, without: ["kill"] }), []);
  assert.deepEqual(uncoveredEvents(counts, 5000, { ...wishes, plant: "reads-are-stale" }), []);
});
