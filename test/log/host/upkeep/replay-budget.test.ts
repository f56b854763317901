import assert from "node:assert/strict";
import { test } from "node:test";
import { LOG_LIMITS } from "@quorate/log";
import { ReplayBudget } from "../../../../packages/log/src/host/upkeep/replay-budget.ts";
import { Turns } from "../../turns.ts";

const KIB = 1024;

/** Returns a budget of 1,000 KiB. For each group from 1: the KiB of its entries to replay and of its snapshot, and the ms of the replay. */
function createBudget(...sizes: (readonly [number, number, number?])[]) {
  const clock = new Turns();
  const requests: number[] = [];
  const replicas = sizes.map(([replayKib, , replayMs = 0], index) => ({
    group: index + 1,
    replayBytes: replayKib * KIB,
    replayMs,
    requestCheckpoint: () => requests.push(index + 1),
  }));
  const limits = { ...LOG_LIMITS, replayBytesMax: 1_000 * KIB };
  const snapshots = { fileBytes: (group: number) => sizes[group - 1]![1] * KIB };
  const budget = new ReplayBudget(clock, limits, snapshots, new Map(replicas.entries()) as never);
  /** Returns the groups that are asked for a checkpoint after this time, in which group 1 has grown. */
  return (ms = 1_000, grownBytes = 0) => {
    clock.advance(ms);
    replicas[0]!.replayBytes += grownBytes;
    budget.requestCheckpoints();
    return requests.splice(0);
  };
}

test("the limit is the budget, or the size of all snapshots if that is more", () => {
  assert.deepEqual(createBudget([1_000, 0])(), []);
  assert.deepEqual(createBudget([1_001, 0])(), [1]);
  assert.deepEqual(createBudget([2_000, 1_000], [0, 1_000])(), []);
  assert.deepEqual(createBudget([2_001, 1_000], [0, 1_000])(), [1]);
});

test("the checkpoints that save most for their cost come first, until half of the limit is left", () => {
  assert.deepEqual(createBudget([500, 900], [300, 0], [400, 0])(), [3, 2]);
  assert.deepEqual(createBudget([501, 900], [300, 0], [400, 0])(), [3, 2, 1]);
});

test("the budget is checked once per second", () => {
  const check = createBudget([1_001, 0]);
  assert.deepEqual([check(), check(999), check(1)], [[1], [], [1]]);
});

test("after three seconds with at most 64 KiB each, groups with a quarter of their snapshot to replay take a checkpoint", () => {
  for (const [grownBytes, requests] of [
    [64 * KIB, [2]],
    [64 * KIB + 1, []],
  ] as const) {
    const check = createBudget([0, 9_000], [1_000, 3_744], [999, 3_744]);
    assert.deepEqual([check(), check(), check(), check(1_000, grownBytes)], [[], [], [], requests]);
  }
});

test("a quiet node within its budget takes no checkpoint", () => {
  const check = createBudget([1_000, 0]);
  for (let second = 0; second < 5; second++) assert.deepEqual(check(), []);
});

test("once the replay of all groups takes too long, those whose snapshot is cheap by comparison take a checkpoint", () => {
  const group = (snapshotKib: number, replayMs: number) => [1, snapshotKib, replayMs] as const;
  for (const { what, groups, requests } of [
    { what: "within the limit", groups: [group(0, 1_500), group(0, 1_500)], requests: [] },
    { what: "above it together", groups: [group(0, 1_500), group(0, 1_501), group(0, 1)], requests: [1, 2] },
    { what: "a large state is not rewritten for that", groups: [group(64 * 1024, 8_000)], requests: [] },
    { what: "nor does it shelter a small one", groups: [group(1024 * 1024, 0), group(9, 3_001)], requests: [2] },
  ])
    assert.deepEqual(createBudget(...groups)(), requests, what);
  const quiet = createBudget(group(64 * 1024, 8_000));
  assert.deepEqual([quiet(), quiet(), quiet()], [[], [], [1]], "a quiet node has time for a large state");
});
