import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { type RangeCommand, rangesOf } from "@quorate/catalog";
import { type GroupRanges, RANGE_LIMITS, RANGE_TOPICS, rangeCodecs } from "@quorate/placement";
import { ALL_KEYS, positionBound } from "@quorate/ranges";
import { RangeController } from "../../../packages/cluster/src/ranges/range-controller.ts";
import { FakeClock } from "../../client/fake-clock.ts";

const limits = { ...RANGE_LIMITS, splitBytes: 1_000, mergeBytes: 100, rangeRoundMs: 2_000, moveRetryMs: 10_000 };
const SEGMENTS = Array.from({ length: 120 }, (_, index) => ({
  from: positionBound(index),
  end: positionBound(index + 1),
  weight: 1,
}));

function report(group: number, bytes: number, fields: Partial<GroupRanges> = {}): GroupRanges {
  const ranges = bytes === 0 ? [] : [{ machine: "m", ...ALL_KEYS, keys: 100, bytes }];
  const flags = { isClosed: false, isMoving: false, isUpgrading: false };
  return { group, leader: 1, revision: 1, commands: 0, ...flags, ranges, ...fields };
}

/** The catalog has the groups 2 and 3. It accepts each command, but does not change. */
function start(groups: readonly GroupRanges[], ranges: object = {}) {
  const clock = new FakeClock();
  const stop = new AbortController();
  const base = { nodes: [{ node: 1, state: "up" }], groups: [{}, {}], inMainGroup: [] };
  const catalog = { ...base, ranges: { ...rangesOf(base as never), mayMoveAll: true, ...ranges } };
  const cluster = { groups, segments: SEGMENTS, isLeading: true, refusal: "", rounds: 0, surveys: 0 };
  const commands: RangeCommand[] = [];
  const call = async (command: RangeCommand) => {
    commands.push(command);
    return { kind: "ranges", refusal: cluster.refusal, revision: 1 };
  };
  const controller = new RangeController({
    clock,
    limits,
    client: { use: (work: (quorate: unknown) => unknown) => work({ machine: () => ({ call }) }) } as never,
    ask: async (node, topic) => {
      const isReport = topic === RANGE_TOPICS.report;
      cluster[isReport ? "rounds" : "surveys"]++;
      return isReport
        ? rangeCodecs.report.encode({ node, busyMs: 0, groups: cluster.groups, moves: [] })
        : rangeCodecs.segments.encode(cluster.segments);
    },
    catalogIfLeading: () => (cluster.isLeading ? (catalog as never) : null),
    signal: stop.signal,
  });
  controller.wake();
  /** Returns the commands that were sent meanwhile. */
  const pass = async (ms: number): Promise<RangeCommand[]> => {
    for (let leftMs = ms; leftMs > 0; leftMs -= 200) await clock.pass(200).then(() => setImmediate());
    return commands.splice(0);
  };
  return { cluster, controller, clock, stop, pass };
}

const kindsOf = (commands: readonly RangeCommand[]): string[] => commands.map(({ kind }) => kind);

test("a large group gives half of its keys away, or less if the receiver would have to split again", async () => {
  for (const bytes of [1_200, 2_400, 6_000]) {
    const [command] = await start([report(2, bytes), report(3, 0)]).pass(200);
    assert.ok(command?.kind === "order-move");
    const { from, to, spans, bytes: moved } = command.order;
    assert.deepEqual([from, to], [2, 3]);
    assert.ok(moved >= 600 && moved < limits.splitBytes, `${moved} of ${bytes} bytes`);
    const given = SEGMENTS.filter(({ end }) => end <= spans[0]!.end).length;
    assert.ok(Math.abs(given - (SEGMENTS.length * moved) / bytes) <= 1, `${given} segments`);
  }
});

test("a split adds a group only if none is spare, and all have a leader and their newest versions", async () => {
  for (const [others, expected] of [
    [[report(3, 500)], ["add-groups"]],
    [[], []],
    [[report(3, 500, { isUpgrading: true })], []],
    [[report(3, 0, { isUpgrading: true })], ["order-move"]],
  ] as const)
    assert.deepEqual(kindsOf(await start([report(2, 1_200), ...others]).pass(200)), expected);
});

test("rounds are frequent only for a while after a split has added a group that has no leader yet", async () => {
  const { cluster, controller, pass } = start([report(2, 1_200), report(3, 500)]);
  await pass(200);
  cluster.groups = [report(2, 1_200)];
  controller.wake();
  await pass(1_000);
  assert.equal(cluster.rounds, 6);
  await pass(1_000);
  cluster.rounds = 0;
  await pass(3 * limits.rangeRoundMs);
  assert.equal(cluster.rounds, 3);
});

test("a group that cannot be divided, or whose move has failed, is left alone for a while", async () => {
  const indivisible = start([report(2, 1_200), report(3, 0)]);
  indivisible.cluster.segments = [];
  await indivisible.pass(limits.moveRetryMs);
  assert.equal(indivisible.cluster.surveys, 1);
  indivisible.cluster.segments = SEGMENTS;
  const failed = start([report(2, 1_200), report(3, 0)], { ended: [{ id: 1, from: 2, problem: "a full disk" }] });
  assert.deepEqual(await failed.pass(limits.moveRetryMs), []);
  for (const { pass } of [indivisible, failed])
    assert.deepEqual(kindsOf(await pass(limits.rangeRoundMs)), ["order-move"]);
});

test("a move prevents splits, and is ended once its target has had no leader for long without a break", async () => {
  const source = report(2, 1_200);
  const { cluster, pass } = start([source], { moves: [{ id: 7, from: 2, to: 3 }] });
  for (const groups of [[source], [source, report(3, 0)], [source]]) {
    cluster.groups = groups;
    assert.deepEqual(await pass(limits.moveRetryMs), []);
  }
  assert.deepEqual(await pass(2 * limits.rangeRoundMs), [
    { kind: "end-move", id: 7, problem: "group 3 has no leader" },
  ]);
});

test("the root table gets changed ranges only if they cover all keys and no slice is moving", async () => {
  const lower = { machine: "m", from: "", end: positionBound(9), keys: 1, bytes: 200 };
  const upper = { ...lower, from: lower.end, end: ALL_KEYS.end };
  for (const [others, expected] of [
    [[report(3, 0, { ranges: [upper] })], ["set-ranges"]],
    [[report(3, 0, { ranges: [upper], isMoving: true })], []],
    [[], []],
  ] as const) {
    const { pass } = start([report(2, 0, { ranges: [lower] }), ...others], { changedAt: 5 });
    assert.deepEqual(kindsOf(await pass(200)), expected);
  }
});

test("rounds go on after a failure, ask nobody on a follower, and end with the node", async () => {
  const { cluster, controller, clock, stop, pass } = start([report(2, 1_200), report(3, 0)]);
  cluster.refusal = "the plan is outdated";
  await pass(200);
  assert.match(controller.problem, /the plan is outdated/);
  cluster.refusal = "";
  await pass(limits.rangeRoundMs);
  assert.deepEqual([controller.problem, cluster.rounds], ["", 2]);
  cluster.isLeading = false;
  await pass(limits.rangeRoundMs);
  assert.equal(cluster.rounds, 2);
  stop.abort();
  controller.wake();
  assert.equal(clock.timers, 0);
});
