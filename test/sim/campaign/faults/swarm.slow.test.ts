import assert from "node:assert/strict";
import { test } from "node:test";
import { configOf, FAULT_KINDS, type FaultKind } from "@quorate/sim";
import { aimOf } from "../../../../sim/src/campaign/faults/aims.ts";
import { DATA_LIMITS } from "../../../../sim/src/world/facts/data-limits.ts";
import { SCENARIO_KINDS } from "../../../../sim/src/world/facts/fault.ts";
import { LOW_VALUES } from "../../../../sim/src/world/facts/low-limits.ts";
import { MOMENTS } from "../../../../sim/src/campaign/faults/aims.ts";

function kindsOf(seed: number, ...kinds: readonly FaultKind[]): readonly FaultKind[] {
  const without = FAULT_KINDS.filter((kind) => !kinds.includes(kind));
  return configOf(seed, { seconds: 1, nodes: 3, without, plant: "none" }).kinds;
}

const SEEDS = Array.from({ length: 200 }, (_, index) => index);

test("where few kinds of faults are allowed, every run has some of them, and each of them some runs have not", () => {
  for (const kind of FAULT_KINDS.filter((kind) => !SCENARIO_KINDS.includes(kind)))
    for (const seed of SEEDS.slice(0, 20)) assert.deepEqual(kindsOf(seed, kind), [kind]);
  const drawn = SEEDS.map((seed) => kindsOf(seed, "kill", "wipe", "duplicate"));
  assert.ok(drawn.every((kinds) => kinds.length > 0));
  for (const kind of ["kill", "wipe", "duplicate"] as const) {
    const runs = drawn.filter((kinds) => kinds.includes(kind)).length;
    assert.ok(runs > SEEDS.length / 3 && runs < SEEDS.length, `${kind} in ${runs} runs`);
  }
});

test("where many kinds are allowed, no run is left without any, and none has one that is not allowed", () => {
  const allowed = FAULT_KINDS.filter((_, index) => index % 3 === 0);
  for (const seed of SEEDS) {
    const kinds = kindsOf(seed, ...allowed);
    assert.ok(kinds.length > 0 && kinds.every((kind) => allowed.includes(kind)));
  }
});

test("where no kind is allowed, there is none", () => {
  assert.deepEqual(kindsOf(1), []);
});

test("without a duration, most runs are short and small, and some are long and large", () => {
  const configs = Array.from({ length: 1000 }, (_, seed) =>
    configOf(seed, { seconds: 0, nodes: 0, without: [], plant: "none" }),
  );
  assert.ok(configs.filter(({ seconds, nodes }) => seconds <= 5 && nodes <= 3).length > 500);
  // An aim may need few faults, because further ones would hide what it is after.
  const unaimed = configs.filter((_, seed) => aimOf(seed) === undefined);
  assert.ok(unaimed.every(({ seconds, gapMs }) => (seconds * 1000) / gapMs >= 6));
  assert.ok(configs.some(({ seconds, calmSeconds, nodes }) => seconds === 30 && calmSeconds === 20 && nodes === 7));
  assert.ok(configs.filter(({ groups, hasControllers }) => groups === 3 && hasControllers).length > 40);
});

test("durations that the options set hold for every seed", () => {
  for (const seed of SEEDS) {
    const { seconds, calmSeconds } = configOf(seed, { seconds: 7, nodes: 0, without: [], plant: "none" });
    assert.deepEqual([seconds, calmSeconds], [7, 0]);
    assert.equal(configOf(seed, { seconds: 0, calmSeconds: 2, nodes: 0, without: [], plant: "none" }).calmSeconds, 2);
  }
});

test("no run copies a long history of large values every few entries, but some take snapshots of one", () => {
  const large = Array.from({ length: 2000 }, (_, seed) =>
    configOf(seed, { seconds: 0, nodes: 0, without: [], plant: "none" }),
  ).filter(({ valueBytes, historyRevisionsMax }) => valueBytes > 0 && historyRevisionsMax > 100);
  assert.ok(large.every(({ checkpointEntries, thinkMs }) => checkpointEntries >= (thinkMs === 20 ? 1000 : 20)));
  assert.ok(large.some(({ checkpointEntries }) => checkpointEntries <= 40));
});

test("short runs lower every listed limit and have every aim, within what the options allow", () => {
  const configsOf = (options) =>
    Array.from({ length: 1500 }, (_, seed) =>
      configOf(seed, { seconds: 0, nodes: 0, without: [], plant: "none", ...options }),
    );
  const configs = configsOf({});
  assert.deepEqual(
    new Set(configs.flatMap(({ lowLimits = {} }) => Object.keys(lowLimits))),
    new Set([...LOW_VALUES.keys(), ...Object.keys(DATA_LIMITS)]),
  );
  // Only steered runs have the others.
  const drawn = Object.keys(MOMENTS).filter((name) => MOMENTS[name]!.weight !== 0);
  assert.deepEqual(new Set(configs.flatMap(({ moment }) => moment ?? [])), new Set(drawn));
  assert.ok(
    configsOf({ nodes: 5, without: ["kill"] }).every(({ nodes, kinds }) => nodes === 5 && !kinds.includes("kill")),
  );
  assert.ok(
    configsOf({ aim: "removed" }).every(({ moment, kinds }) => moment === "removed" && kinds.includes("at-moment")),
  );
});
