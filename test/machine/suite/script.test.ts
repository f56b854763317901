import assert from "node:assert/strict";
import { test } from "node:test";
import { createSeededRandom, makeScript } from "../../../packages/quorate/src/machine-suite/script.ts";

const scriptOf = (steps: number) => makeScript(createSeededRandom(1, 0), steps, () => new Uint8Array(0));

test("a script has four sessions at a time, and uses none after its end", () => {
  const [used, ended] = [new Set<number>(), new Set<number>()];
  for (const { kind, session } of scriptOf(300)) {
    assert.ok(session >= 1 && session <= 4 + ended.size && !ended.has(session), `session ${session}`);
    used.add(session);
    if (kind === "end") ended.add(session);
  }
  assert.ok(ended.size > 4 && used.size > ended.size);
});

test("steps follow each other at once, soon, and rarely after a long pause", () => {
  const delays = scriptOf(1_000).map(({ delayMs }) => delayMs);
  const tenthsOf = (isCounted: (ms: number) => boolean) => Math.round(delays.filter(isCounted).length / 100);
  assert.deepEqual([tenthsOf((ms) => ms === 0), tenthsOf((ms) => ms > 100)], [4, 1]);
});

test("a seed and a run that a failure has named give the same numbers in every release", () => {
  assert.equal(createSeededRandom(1, 0)() * 2 ** 32, 1389561470);
});
