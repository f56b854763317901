import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { type RangeCommand, rangesOf } from "@quorate/catalog";
import { type GroupRanges, RANGE_LIMITS, RANGE_TOPICS, rangeCodecs } from "@quorate/placement";
import { ALL_KEYS, KEYSPACE_MACHINE, positionBound } from "@quorate/ranges";
import { RangeController } from "../../../packages/cluster/src/ranges/range-controller.ts";
import { FakeClock } from "../../client/fake-clock.ts";
import { bugs, catalogOf, gate, TestClock } from "../fakes.ts";
import { addMetaTable, fakeRanges, groupOf, keyspace, rooms, segmentsOf } from "./fake-ranges.ts";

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
    bugs,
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

/** Like `start`, but with a meta table, and with groups that answer a repair. */
function startWithTables(groups: readonly object[], ranges: object = {}, moreLimits: object = {}) {
  const [clock, { cluster, world }] = [new TestClock(), fakeRanges(groups, ranges)];
  const rows = addMetaTable(cluster);
  const controller = new RangeController({
    bugs,
    ...{ clock, limits: { ...limits, ...moreLimits }, client: cluster.ownClient, ask: cluster.ask },
    ...{ catalogIfLeading: () => world.catalog, signal: new AbortController().signal },
  } as never);
  controller.wake();
  /** Returns the kinds of the requests in this time, with "round" for the reports. */
  const pass = async (ms: number): Promise<string> => {
    await clock.pass(ms);
    const sent = cluster.take().filter(({ kind, at }) => kind !== RANGE_TOPICS.report || at === 1);
    return sent.map(({ kind }) => (kind === RANGE_TOPICS.report ? "round" : kind)).join(" ");
  };
  return { cluster, world, rows, controller, pass };
}

const HALVES = [groupOf(2, [rooms("", "8000/", 1, 200)]), groupOf(3, [rooms("8000/", "~", 1, 200)])];

test("a cluster without keyed groups has no rounds, and no problem", async () => {
  const { world, controller, pass } = startWithTables([]);
  assert.equal(await pass(200), "");
  world.catalog = null as never;
  assert.deepEqual([await pass(2_000), controller.problem], ["", ""]);
});

test("a wake during a round starts no second one, but the next follows soon", async () => {
  const { cluster, controller, pass } = startWithTables(HALVES);
  const [reported, usual] = [gate(), cluster.on[RANGE_TOPICS.report]];
  cluster.on[RANGE_TOPICS.report] = (request) => reported.then(() => usual(request));
  await pass(200);
  controller.wake();
  assert.equal(await pass(1_000), "");
  reported.open();
  assert.equal(await pass(1_000), "round");
});

test("while a group is closed or a plan is stored, rounds come every 200 ms and only repair", async () => {
  for (const run of [
    startWithTables([groupOf(2, [rooms("", "~", 9, 9_000)], { isClosed: true })]),
    startWithTables([groupOf(2)], { repair: { groups: [] } }),
  ])
    assert.match(await run.pass(400), /^(?:round catalog status ?(?:end-repair ?)?){2}$/);
});

test("quiet groups are merged, even if an earlier move of theirs has ended well", async () => {
  const small = [groupOf(2, [rooms("", "8000/", 1, 1)]), groupOf(3, [rooms("8000/", "~", 1, 1)])];
  const ended = [2, 3].map((from) => ({ id: from, from, problem: "" }));
  assert.equal(
    await startWithTables(small, { groupsMin: 1, ended }, { mergeAfterMs: 0 }).pass(200),
    "round order-move",
  );
});

test("after a split by load, a node must be busy for `splitAfterMs` anew", async () => {
  const { world, pass } = startWithTables([groupOf(2), groupOf(3)], {}, { splitAfterMs: 2_000 });
  world.segments.load = segmentsOf("1000/", "2000/");
  const splits: boolean[] = [];
  for (let round = 0; round < 6; round++) {
    world.busyMs = { 1: 2_000 * round };
    world.groups = [groupOf(2, [rooms("", "~", 9, 200)], { commands: 2_000 * round }), groupOf(3)];
    splits.push((await pass(round === 0 ? 200 : 2_000)).includes("order-move"));
  }
  assert.deepEqual(splits, [false, false, true, false, false, true]);
});

test("rounds slow down as soon as the group that a split has added has a leader", async () => {
  const { world, controller, pass } = startWithTables([groupOf(2, [rooms("", "~", 9, 1_200)])]);
  world.segments.size = segmentsOf("1000/", "2000/");
  assert.match(await pass(200), /add-groups$/);
  Object.assign(world, { groups: HALVES, catalog: catalogOf(2) });
  controller.wake();
  assert.equal(await pass(1_000), "round");
});

test("the root table lists a machine only once it has left its initial ranges, and never with a gap", async () => {
  const listed = (machine: string, group: number) => ({
    machine,
    ranges: [{ from: "", end: "~", group, revision: 1 }],
  });
  const whole = [groupOf(2, [rooms("", "~", 1, 200)]), groupOf(3)];
  for (const [groups, root, expected] of [
    [HALVES, [], "round"],
    [HALVES, [listed("m", 2)], "round set-ranges"],
    [whole, [listed("a", 3), listed("m", 2)], "round"],
    [[groupOf(2, [rooms("", "7000/", 1, 200)]), HALVES[1]!], [], "round"],
  ] as const)
    assert.equal(await startWithTables(groups, { root, changedAt: 5 }).pass(200), expected);
});

test("the ranges of keyspaces go to the meta table when they change, and again after a repair", async () => {
  const cutAt = (key: string) => [groupOf(2, [keyspace("", key, 1, 200)]), groupOf(3, [keyspace(key, "~", 1, 200)])];
  const root = [{ machine: KEYSPACE_MACHINE, ranges: [{ from: "", end: "4000/", group: 2, revision: 1 }] }];
  const { world, rows, pass } = startWithTables(cutAt("4000/"), { root, changedAt: 5 });
  assert.deepEqual([await pass(200), await pass(2_000)], ["round range put put", "round"]);
  world.groups = [groupOf(2, [], { isClosed: true })];
  await pass(2_000);
  world.groups = cutAt("4000/");
  assert.equal(await pass(200), "round range");
  world.groups = cutAt("5000/");
  assert.equal(await pass(2_000), "round set-ranges range put put delete");
  assert.deepEqual([...rows.keys()].sort(), ["!5000/", "!~"]);
});

test("frequent wakes do not postpone a round", async () => {
  const { controller, pass } = startWithTables(HALVES);
  await pass(150);
  controller.wake();
  assert.equal(await pass(50), "round");
});
