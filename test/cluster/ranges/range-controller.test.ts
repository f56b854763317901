/** The controller's decisions, for reports that are hard to provoke. `moves.slow.test.ts` has it in whole clusters. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { RANGE_LIMITS, RANGE_TOPICS } from "@quorate/placement";
import { KEYSPACE_MACHINE, positionBound } from "@quorate/ranges";
import { RangeController } from "../../../packages/cluster/src/ranges/range-controller.ts";
import { catalogOf, fakeNode, type Message } from "../fakes.ts";
import { TestClock } from "../../test-clock.ts";
import { addMetaTable, fakeRanges, groupOf, keyspace, rooms, segmentsOf } from "./fake-ranges.ts";

const LIMITS = { ...RANGE_LIMITS, splitBytes: 1_000, mergeBytes: 100, rangeRoundMs: 2_000, moveRetryMs: 10_000 };
const SEGMENTS = segmentsOf(...Array.from({ length: 120 }, (_, index) => positionBound(index)));
const CHANGES = ["order-move", "end-move", "add-groups", "set-ranges", "end-repair"];
const HALVES = [groupOf(2, [rooms("", "8000/", 1, 200)]), groupOf(3, [rooms("8000/", "~", 1, 200)])];

const sized = (group: number, bytes: number, more: object = {}) =>
  groupOf(group, bytes === 0 ? [] : [rooms("", "~", 100, bytes)], more);
const kindsOf = (changes: readonly Message[]): string[] => changes.map(({ kind }) => kind);

/** The catalog has the groups 2 and 3. It accepts each command, but does not change. */
function start(groups: readonly object[], ranges: object = {}, limits: object = {}) {
  const [clock, { cluster, world }] = [new TestClock(), fakeRanges(groups)];
  const rows = addMetaTable(cluster);
  world.catalog = catalogOf(2, ranges);
  world.segments.size = SEGMENTS;
  const context = {
    ...fakeNode(clock, cluster),
    limits: { ...LIMITS, ...limits },
    catalogIfLeading: () => world.catalog,
  };
  const { duty } = new RangeController(context as never);
  duty.wake();
  /** Returns the changes of the catalog in the next round. */
  const round = async (): Promise<Message[]> => {
    cluster.take();
    await clock.until(() => cluster.sent.some(({ kind }) => kind === RANGE_TOPICS.report));
    return cluster.sent.filter(({ kind }) => CHANGES.includes(kind));
  };
  /** Returns the next change of the catalog, and how long it has taken. */
  const nextChange = async () => {
    for (const beganMs = clock.nowMs(); ;) {
      const [change] = await round();
      if (change !== undefined) return { change, afterMs: clock.nowMs() - beganMs };
    }
  };
  return { clock, cluster, world, rows, duty, round, nextChange };
}

test("a large group gives half of its keys away, or less if the receiver would have to split again", async () => {
  for (const bytes of [1_200, 2_400, 6_000]) {
    const [{ order }] = await start([sized(2, bytes), sized(3, 0)]).round();
    assert.deepEqual([order.from, order.to], [2, 3]);
    assert.ok(order.bytes >= 600 && order.bytes < LIMITS.splitBytes, `${order.bytes} of ${bytes} bytes`);
  }
});

test("a split adds a group only if none is spare, and all have a leader and their newest versions", async () => {
  for (const { others, changes } of [
    { others: [sized(3, 500)], changes: ["add-groups"] },
    { others: [], changes: [] },
    { others: [sized(3, 500, { isUpgrading: true })], changes: [] },
    { others: [sized(3, 0, { isUpgrading: true })], changes: ["order-move"] },
  ])
    assert.deepEqual(kindsOf(await start([sized(2, 1_200), ...others]).round()), changes);
});

test("a split continues soon after the group that it has added gets a leader", async () => {
  const { world, duty, round, nextChange } = start([sized(2, 1_200), sized(3, 500)]);
  await round();
  world.groups = [sized(2, 1_200)];
  duty.wake();
  await round();
  world.groups = [sized(2, 1_200), sized(3, 0)];
  assert.ok((await nextChange()).afterMs < LIMITS.rangeRoundMs / 2);
});

test("a group that cannot be divided, or whose move has failed, is left alone for a while", async () => {
  const indivisible = start([sized(2, 1_200), sized(3, 0)]);
  indivisible.world.segments.size = [];
  await indivisible.round();
  indivisible.world.segments.size = SEGMENTS;
  const failed = start([sized(2, 1_200), sized(3, 0)], { ended: [{ id: 1, from: 2, problem: "a full disk" }] });
  for (const { nextChange } of [indivisible, failed]) {
    const { change, afterMs } = await nextChange();
    assert.equal(change.kind, "order-move");
    assert.ok(afterMs >= LIMITS.moveRetryMs);
  }
});

test("a move prevents splits, and is ended once its target has had no leader for long without a break", async () => {
  const source = sized(2, 1_200);
  const { world, round, nextChange } = start([source], {
    moves: [{ id: 7, from: 2, to: 3, why: "group 2 is too large" }],
  });
  for (const groups of [[source], [source], [source], [source, sized(3, 0)]]) {
    world.groups = groups;
    assert.deepEqual(await round(), []);
  }
  world.groups = [source];
  const { change, afterMs } = await nextChange();
  assert.deepEqual(change, { kind: "end-move", id: 7, problem: "group 3 has no leader" });
  assert.ok(afterMs > LIMITS.moveRetryMs);
});

test("while a plan of a repair is stored, a round only repairs", async () => {
  const { round } = start([sized(2, 9_000), sized(3, 0)], { repair: { groups: [] } });
  assert.deepEqual(kindsOf(await round()), ["end-repair"]);
});

test("quiet groups are merged, even if an earlier move of theirs has ended well", async () => {
  const small = [groupOf(2, [rooms("", "8000/", 1, 1)]), groupOf(3, [rooms("8000/", "~", 1, 1)])];
  const ended = [2, 3].map((from) => ({ id: from, from, problem: "" }));
  assert.deepEqual(kindsOf(await start(small, { groupsMin: 1, ended }, { mergeAfterMs: 0 }).round()), ["order-move"]);
});

test("after a split by load, a node must be busy for `splitAfterMs` anew", async () => {
  const { world, round } = start([], {}, { splitAfterMs: 2_000 });
  world.segments.load = segmentsOf("1000/", "2000/");
  const splits: boolean[] = [];
  for (let count = 0; count < 6; count++) {
    world.busyMs = { 1: 2_000 * count };
    world.groups = [sized(2, 200, { commands: 2_000 * count }), groupOf(3, [keyspace("", "~", 0, 0)])];
    splits.push((await round()).length > 0);
  }
  assert.deepEqual(splits, [false, false, true, false, false, true]);
});

test("the root table gets only ranges that have changed, cover all keys, and stand still", async () => {
  const listed = (machine: string, group: number) => ({
    machine,
    ranges: [{ from: "", end: "~", group, revision: 1 }],
  });
  const root = [listed("m", 2)];
  for (const { what, groups, isWritten, ...ranges } of [
    { what: "the initial ranges", groups: HALVES, root: [], isWritten: false },
    { what: "a change", groups: HALVES, root, isWritten: true },
    { what: "no change", groups: [sized(2, 200), groupOf(3)], root: [listed("a", 3), ...root], isWritten: false },
    { what: "a gap", groups: [groupOf(2, [rooms("", "7000/", 1, 200)]), HALVES[1]!], root, isWritten: false },
    { what: "a slice under way", groups: [HALVES[0]!, { ...HALVES[1], isMoving: true }], root, isWritten: false },
  ])
    assert.deepEqual(
      kindsOf(await start(groups, { ...ranges, changedAt: 5 }).round()),
      isWritten ? ["set-ranges"] : [],
      what,
    );
});

test("the ranges of keyspaces go to the meta table when they change, and again after a repair", async () => {
  const cutAt = (key: string) => [groupOf(2, [keyspace("", key, 1, 200)]), groupOf(3, [keyspace(key, "~", 1, 200)])];
  const root = [{ machine: KEYSPACE_MACHINE, ranges: [{ from: "", end: "4000/", group: 2, revision: 1 }] }];
  const { world, rows, round } = start([], { root, changedAt: 5 });
  const rowsFor = async (groups: object[]): Promise<string[]> => {
    world.groups = groups;
    await round();
    return [...rows.keys()].sort();
  };
  assert.deepEqual(await rowsFor(cutAt("4000/")), ["!4000/", "!~"]);
  rows.clear();
  assert.deepEqual(await rowsFor(cutAt("4000/")), []);
  await rowsFor([groupOf(2, [], { isClosed: true })]);
  assert.deepEqual(await rowsFor(cutAt("4000/")), ["!4000/", "!~"]);
  assert.deepEqual(await rowsFor(cutAt("5000/")), ["!5000/", "!~"]);
});
