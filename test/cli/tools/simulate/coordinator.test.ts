import assert from "node:assert/strict";
import { test } from "node:test";
import { Coordinator, Pass } from "../../../../packages/cli/src/tools/simulate/coordinator.ts";

const RUN_MS = 100;

/** A search whose jobs take `RUN_MS` for each seed. */
function startSearch(timeMs: number) {
  let nowMs = 0;
  const plan = { timeMs, seedsMax: Infinity, firstSeed: undefined, folder: "out" };
  const coordinator = new Coordinator(plan, { found() {}, print() {} }, () => nowMs);
  /** Returns the seeds of the turn. */
  function takeTurn(pass: Pass, name: string, miss: string | null = null): number[] {
    const seeds: number[] = [];
    pass.begin({ name, seed: 1 });
    for (;;) {
      const next = pass.next({ runs: seeds.length, simulatedSeconds: 0, counts: { refunds: seeds.length } });
      if (next.seed === null) break;
      seeds.push(next.seed);
      nowMs += RUN_MS;
    }
    pass.end({ summary: "", totalRuns: 0, miss });
    return seeds;
  }
  const runPass = (names: string[], isScout = false, miss: string | null = null): number[][] => {
    const pass = new Pass(coordinator, isScout);
    return names.map((name) => takeTurn(pass, name, miss));
  };
  return { coordinator, runPass };
}

test("after the scout, the simulations of a file share the time equally, and their seeds have no gaps", () => {
  const { coordinator, runPass } = startSearch(1_500);
  assert.deepEqual(runPass(["a", "b", "c"], true), [[1], [1], [1]]);
  assert.deepEqual(runPass(["a", "b", "c"]), Array(3).fill([2, 3, 4, 5]));
  assert.equal(coordinator.hasWork, false);
  assert.partialDeepStrictEqual(coordinator.simulations.get("b")!.totals, { runs: 5, counts: { refunds: 5 } });
});

test("a long search is made of turns that fit into the time limit of an ordinary test", () => {
  const { coordinator, runPass } = startSearch(3_600_000);
  assert.ok(runPass(["a"])[0]!.length * RUN_MS <= 30_000);
  assert.equal(coordinator.hasWork, true);
});

test("each simulation gets a seed even if the time is up, but not once the search is stopped", () => {
  const { coordinator, runPass } = startSearch(1);
  assert.deepEqual(runPass(["a", "b"]), [[1], [1]]);
  coordinator.stop();
  assert.deepEqual(runPass(["a", "b"]), [[], []]);
});

test("a simulation that tests nothing ends early, but a scout's single run decides nothing", () => {
  const broken = startSearch(3_600_000);
  broken.runPass(["a"], true, null);
  broken.runPass(["a"], false, "U13");
  assert.deepEqual([broken.coordinator.simulations.get("a")!.miss, broken.coordinator.hasWork], ["U13", false]);

  const working = startSearch(3_600_000);
  working.runPass(["a"], true, "U13");
  assert.equal(working.coordinator.hasWork, true);
  working.runPass(["a"]);
  assert.equal(working.coordinator.simulations.get("a")!.miss, null);
});

test("each failure is saved once, and a check with ever new words hides no other check", () => {
  const { coordinator } = startSearch(1_000);
  const pass = new Pass(coordinator, false);
  pass.begin({ name: "a", seed: 1 });
  const claim = (check: string, kind: string) => pass.claim({ check, kind, title: kind });
  const folders = Array.from({ length: 30 }, (_, index) => claim("wordy", `words ${index}`));
  assert.equal(new Set(folders.filter((folder) => folder !== null)).size, 10);
  assert.equal(claim("wordy", "words 0"), null);
  assert.notEqual(claim("other", "other words"), null);
  assert.equal(coordinator.simulations.get("a")!.unlistedRuns, 20);
});
