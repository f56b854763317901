import assert from "node:assert/strict";
import { test } from "node:test";
import { catalogMachine } from "@quorate/catalog";
import { RANGES_MACHINE } from "@quorate/machine";
import { RANGE_TOPICS } from "@quorate/placement";
import { NodeRanges } from "../../../packages/cluster/src/ranges/node-ranges.ts";
import { bugs, catalogOf, failure, fakeReplica, gate, nothing, TestClock } from "../fakes.ts";
import { fakeRanges, groupOf, placeOf } from "./fake-ranges.ts";

const moveTo = (id: number, to: number) => ({
  id,
  from: id,
  to,
  spans: [{ machine: "m", from: "b", end: "k" }],
  bytes: 9,
  why: "",
});

/** This node follows in group 2, and leads group 3. A slice never ends. */
function start(mainState: object = {}, catalog: object | null = catalogOf(2)) {
  const [clock, { cluster }] = [new TestClock(), fakeRanges([groupOf(2), groupOf(3)])];
  const versions = new Map([catalogMachine.name, RANGES_MACHINE].map((name) => [name, 2]));
  const main = fakeReplica({ group: 1, versions, ...mainState });
  const groups = {
    catalog,
    replicas: [fakeReplica({ openBallot: 0 }), fakeReplica({ group: 3, versions })],
    onCatalog: nothing,
  };
  cluster.on.places = { places: [placeOf("", "~", 7)] };
  const context = {
    bugs,
    node: 1,
    clock,
    limits: {},
    groups,
    connect: cluster.connect,
    ask: cluster.ask,
    moveSlice: gate,
  };
  const ranges = new NodeRanges(context as never);
  ranges.start(main as never);
  return { clock, cluster, main, groups, ranges };
}

test("only the open leader of the main group plans, and only under version 2 of the catalog", async () => {
  for (const [state, plans] of [
    [{}, true],
    [{ openBallot: 0 }, false],
    [{ versions: new Map([[catalogMachine.name, 1]]) }, false],
  ] as const) {
    const { clock, cluster } = start(state);
    await clock.pass(200);
    assert.equal(cluster.take(RANGE_TOPICS.report).length > 0, plans);
  }
});

test("a new leader, and a change of the catalog, cause a round soon", async () => {
  const { clock, cluster, main, groups } = start();
  await clock.pass(200);
  for (const change of [() => main.set({ leader: 1 }), () => groups.onCatalog()]) {
    cluster.take();
    change();
    await clock.pass(200);
    assert.equal(cluster.take(RANGE_TOPICS.report).length, 3);
  }
});

test("a node runs and shows the move to a group that it leads, and ends its work when it stops", async () => {
  const { clock, cluster, groups, ranges } = start({ openBallot: 0 }, null);
  assert.deepEqual([await ranges.live(), ranges.status()], [{ owned: [], moves: [] }, {}]);
  groups.catalog = catalogOf(2, { moves: [moveTo(6, 2), moveTo(7, 3)] });
  groups.onCatalog();
  await clock.pass();
  assert.deepEqual((await ranges.live()).moves, [{ from: 7, to: 3, why: "", bytes: 9, moved: 0 }]);
  assert.deepEqual(ranges.counts, { slices: 0, bytes: 0, groups: 2, moves: 2, hasRepairReport: false });
  await ranges.close();
  assert.deepEqual([cluster.open, clock.timers], [0, 0]);
});

test("the status shows a repair report, and the problem of the controller before that of a move", async () => {
  const { clock, cluster, groups, ranges } = start();
  Object.assign(cluster.on, { places: failure("NO_LEADER"), catalog: failure("DEADLINE") });
  groups.catalog = catalogOf(2, { moves: [moveTo(7, 3)], report: {}, repair: {} });
  groups.onCatalog();
  await clock.pass(100);
  assert.deepEqual(ranges.status(), { repairReport: 1, rangeProblem: "failed with NO_LEADER" });
  await clock.pass(100);
  assert.equal(ranges.status()["rangeProblem"], "failed with DEADLINE");
});
