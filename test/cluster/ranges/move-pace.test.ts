import assert from "node:assert/strict";
import { test } from "node:test";
import { MovePace } from "../../../packages/cluster/src/ranges/move-pace.ts";

test("a move takes large slices without a rest, unless clients write or slices are slow", () => {
  const pace = new MovePace(50);
  const counters = [0, 0];
  const slice = (local: number, atSource: number, tookMs: number): number[] => {
    pace.noteLoad({ onNode: (counters[0] += local), atSource: (counters[1] += atSource), bytes: 0 });
    return [pace.sliceBytes >> 10, pace.endSlice(tookMs)];
  };
  assert.deepEqual(slice(0, 0, 20), [256, 10]);
  assert.deepEqual(
    [20, 20, 20, 300, 150].map((tookMs) => slice(4, 2, tookMs)),
    [256, 512, 1024, 1024, 512].map((size) => [size, 0]),
  );
  assert.deepEqual(slice(4, 100, 20), [256, 10]);
  assert.deepEqual(slice(50, 2, 160), [256, 80]);
  assert.deepEqual(slice(4, 2_000, 160), [1_000, 80], "a saturated source gives more");
  const [size, restMs] = slice(4, 90_000, 900);
  assert.ok(size === 4_096 && restMs! < 200, "both the size and the rest are limited");
});

test("a move counts as alone up to 8 commands. Its slices then grow if they are fast, and shrink if slow", () => {
  for (const [commands, tookMs, expected] of [
    [8, 50, [1_024, 0]],
    [8, 160, [512, 0]],
    [8, 400, [256, 0]],
    [9, 20, [256, 10]],
  ] as const) {
    const pace = new MovePace(50);
    for (const count of [0, 0]) pace.noteLoad({ onNode: count, atSource: count, bytes: 0 });
    pace.endSlice(0);
    pace.noteLoad({ onNode: commands, atSource: 0, bytes: 0 });
    const restMs = pace.endSlice(tookMs);
    assert.deepEqual([pace.sliceBytes >> 10, restMs], expected);
  }
});

test("slices outgrow a bulk import as long as they take under a second, and the writers get a rest after a slower one", () => {
  const pace = new MovePace(50);
  let [commands, bytes] = [0, 0];
  for (const { what, tookMs, sliceKib, restMs } of [
    { what: "the first slice knows no growth", tookMs: 100, sliceKib: 256, restMs: 50 },
    { what: "slices grow step by step", tookMs: 100, sliceKib: 1_024, restMs: 0 },
    { what: "up to four times the growth", tookMs: 100, sliceKib: 4_096, restMs: 0 },
    { what: "a slow slice", tookMs: 4_000, sliceKib: 4_096, restMs: 1_000 },
    { what: "the next one fits into a second", tookMs: 900, sliceKib: 1_024, restMs: 0 },
  ]) {
    pace.noteLoad({ onNode: (commands += 10), atSource: commands, bytes: (bytes += 1 << 20) });
    assert.equal(pace.sliceBytes >> 10, sliceKib, what);
    pace.noteHeld(tookMs);
    assert.equal(pace.endSlice(tookMs), restMs, what);
  }
});

test("slices also grow on a node where even the smallest takes seconds", () => {
  const pace = new MovePace(50);
  const sizesKib = [1, 2, 3, 4].map((count) => {
    pace.noteLoad({ onNode: 10 * count, atSource: 10 * count, bytes: count << 20 });
    const { sliceBytes } = pace;
    pace.noteHeld(2_000);
    pace.endSlice(2_000);
    return sliceBytes >> 10;
  });
  assert.deepEqual(sizesKib, [256, 512, 1_024, 2_048]);
});

test("neither a light load nor long round trips keep slices small, but a heavy load or a narrow link does", () => {
  for (const { what, commandsPerSecond, fixedMs, msPerMib, slices } of [
    { what: "a light load", commandsPerSecond: 300, fixedMs: 40, msPerMib: 40, slices: 66 },
    { what: "distant sites", commandsPerSecond: 0, fixedMs: 300, msPerMib: 40, slices: 66 },
    { what: "a heavy load", commandsPerSecond: 5_000, fixedMs: 40, msPerMib: 40, slices: 256 },
    { what: "a narrow link", commandsPerSecond: 0, fixedMs: 40, msPerMib: 4_000, slices: 256 },
  ]) {
    const pace = new MovePace(50);
    let [count, commands] = [0, 0];
    for (let movedMib = 0; movedMib < 64; count++) {
      pace.noteLoad({ onNode: commands, atSource: commands, bytes: 0 });
      const sliceMib = pace.sliceBytes / (1 << 20);
      const tookMs = fixedMs + msPerMib * sliceMib;
      commands += Math.round((commandsPerSecond * (tookMs + pace.endSlice(tookMs))) / 1_000);
      movedMib += sliceMib;
    }
    assert.equal(count, slices, what);
  }
});
