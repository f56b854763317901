import assert from "node:assert/strict";
import { test } from "node:test";
import { RangeOperator } from "@quorate/cluster";
import { ALL_KEYS, KEYSPACE_MACHINE } from "@quorate/ranges";
import { catalogOf, inTurn, nodeOf } from "../fakes.ts";
import { TestClock } from "../../test-clock.ts";
import { fakeRanges, groupOf, keyspace, rooms, segmentsOf, TENANT, TENANT_END } from "../ranges/fake-ranges.ts";

const ROOMS = { machine: "m", ...ALL_KEYS };
const ORDERS = { machine: KEYSPACE_MACHINE, from: TENANT, end: TENANT_END };
const HALVES = [groupOf(2, [rooms("", "8000/")]), groupOf(3, [rooms("8000/", "~")])];

/** Each move ends at once. Added groups are empty, and have a leader at once. */
function start(groups: readonly object[], ranges: object = {}, catalog: object = {}, options: object = {}) {
  const [clock, { cluster, world }] = [new TestClock(), fakeRanges(groups, ranges, catalog)];
  cluster.on["add-groups"] = ({ count, existing }) => {
    world.groups = [...world.groups, ...Array.from({ length: count }, (_, index) => groupOf(2 + existing + index))];
    world.catalog = catalogOf(existing + count, ranges, catalog);
  };
  const operator = new RangeOperator(cluster.quorate, { clock, timeoutMs: 1_000, ...options });
  const commands = () => cluster.take().filter(({ kind, at }) => at === undefined && kind !== "catalog");
  return { clock, cluster, world, operator, commands };
}

/** Returns text such as "2>4 a-b". */
function show({ orders }): string {
  return orders
    .map(({ from, to, spans }) => `${from}>${to} ${spans.map((span) => `${span.from}-${span.end}`)}`)
    .join("; ");
}

test("a split at an existing bound only records the cut, and none is possible at the first key", async () => {
  const { operator, commands } = start(HALVES);
  assert.deepEqual((await operator.split(ROOMS, "8000/")).orders, []);
  assert.deepEqual(commands(), [{ kind: "add-cut", machine: "m", key: "8000/" }]);
  await assert.rejects(operator.split(ROOMS, ""), /no range can begin below this room/);
});

test("without a place, a split halves the largest range by its keys, or that of rooms by its positions", async () => {
  const { world, operator } = start([...HALVES, groupOf(4, [keyspace("", "~")]), groupOf(5)]);
  world.segments.size = segmentsOf("1000/", "2000/", "9000/", "a000/", "b000/", "c000/");
  assert.equal((await operator.split(ROOMS)).cut.key, "b000/");
  world.segments.size = [{ from: "1000/", end: "3000/", weight: 1 }];
  assert.equal((await operator.split(ROOMS)).cut.key, "2000/");
  await assert.rejects(operator.split({ ...ROOMS, machine: KEYSPACE_MACHINE }), /Name the place with --at/);
});

test("an operation says why it is impossible", async () => {
  for (const [setup, within, expected] of [
    [[[]], ROOMS, /the cluster has no keyed groups/],
    [[HALVES, {}, { inMainGroup: ["m"] }], ROOMS, /are in the main group/],
    [[HALVES], { ...ROOMS, machine: "x" }, /has no keyed machine "x"/],
    [[HALVES, { mayMoveAll: false }], ROOMS, /quorate range allow-moves m$/],
  ] as const)
    await assert.rejects(start(...(setup as never as [[]])).operator.merge(within), { message: expected });
});

test("an operation waits for leaders and repairs up to its time limit, and for earlier moves without one", async () => {
  const withGroup = (more: object) => ({ groups: [HALVES[0], { ...HALVES[1], ...more }] });
  for (const [trouble, timeoutMs, expected] of [
    [{ groups: HALVES.slice(1) }, 1_000, ["NO_LEADER", 1_000]],
    [withGroup({ isClosed: true }), 1_000, ["NO_LEADER", 1_000]],
    [withGroup({ isMoving: true }), 1_000, ["NO_LEADER", 1_000]],
    [withGroup({ isMoving: true }), 0, ["ok", 1_450]],
    [{ catalog: catalogOf(2, { moves: [{ id: 9 }] }) }, 1_000, ["ok", 1_450]],
    [{ catalog: catalogOf(2, { moves: [{ id: 9 }] }) }, 0, ["ok", 1_450]],
  ] as const) {
    const { clock, world, operator } = start(HALVES, {}, {}, { timeoutMs });
    const settled = { ...world };
    Object.assign(world, trouble);
    clock.after(1_450, () => Object.assign(world, settled));
    const outcome = await clock.finish(operator.merge(ROOMS)).then(
      () => "ok",
      ({ code }) => code,
    );
    assert.equal(outcome, expected[0]);
    clock.assertSoonAfter(expected[1]);
  }
});

test("rooms are joined at the given bound, or else at the cuts of their machine", async () => {
  const thirds = [
    groupOf(2, [rooms("", "4000/")]),
    groupOf(3, [rooms("4000/", "8000/")]),
    groupOf(4, [rooms("8000/", "~")]),
  ];
  const cut = (key: string, machine = "m") => ({ machine, key });
  for (const [cuts, at, expected, dropped] of [
    [[], "8000/", "4>3 8000/-~", "8000/"],
    [[cut("8000/"), cut("4000/", "other")], undefined, "4>3 8000/-~", ""],
    [[cut("4000/"), cut("8000/")], undefined, "3>2 4000/-8000/; 4>2 8000/-~", ""],
    [[cut("5000/")], "5000/", "", "5000/"],
  ] as const) {
    const { operator, commands } = start(thirds, { cuts });
    assert.deepEqual([show(await operator.merge(ROOMS, at)), commands()[0].within.from], [expected, dropped]);
  }
  for (const at of ["5000/", ""]) {
    const { operator } = start(thirds, { cuts: [cut("5000/", "other"), cut("8000/")] });
    await assert.rejects(operator.merge(ROOMS, at), /no range begins at this key/);
  }
});

test("a tenant is joined at all its bounds, and returns to the range below if a cut has set it apart", async () => {
  const middle = `${TENANT}m`;
  const groups = [
    groupOf(2, [keyspace("", TENANT)]),
    groupOf(3, [keyspace(TENANT, middle)]),
    groupOf(4, [keyspace(middle, "~")]),
  ];
  const [lower, upper] = [`${TENANT}-${middle}`, `${middle}-${TENANT_END}`];
  const apart = { machine: KEYSPACE_MACHINE, key: TENANT };
  for (const [cuts, at, expected] of [
    [
      [
        { ...apart, key: middle },
        { ...apart, machine: "m" },
      ],
      undefined,
      `4>3 ${upper}`,
    ],
    [[apart], undefined, `3>2 ${lower}; 4>2 ${upper}`],
    [[apart], middle, `4>3 ${upper}`],
    [[apart], TENANT, `3>2 ${lower}`],
  ] as const) {
    const { operator, commands } = start(groups, { cuts });
    assert.deepEqual([show(await operator.merge(ORDERS, at)), commands()[0].kind], [expected, "locate"]);
  }
  assert.equal(show(await start([groupOf(2, [keyspace("", "~")])], { cuts: [apart] }).operator.merge(ORDERS)), "");
});

test("an operation waits for its own moves, and reports their progress and what has stayed", async () => {
  for (const isWatched of [true, false]) {
    const progress: unknown[] = [];
    const options = isWatched ? { onProgress: (each: unknown) => progress.push(each) } : {};
    const { clock, cluster, world, operator } = start(HALVES, {}, {}, options);
    const [own, other] = [7, 8].map((id) => ({ id, from: 3, bytes: 1_000, problem: `problem ${id}` }));
    const stages = [
      {},
      { moves: [other, own] },
      { moves: [own] },
      { moves: [other], ended: [other, own, { ...own, problem: "" }] },
    ];
    cluster.on.catalog = inTurn(...stages.map((ranges) => catalogOf(2, ranges)));
    cluster.on["order-move"] = { revision: 7 };
    world.moves = [other!, { id: 7, bytes: 300, problem: "" }];
    clock.after(50, () => (world.moves = [{ id: 7, bytes: 1_200, problem: "slow" }]));
    assert.deepEqual((await clock.finish(operator.merge(ROOMS, "8000/"))).problems, ["group 3: problem 7"]);
    const expected = [
      { bytes: 300, total: 1_000, problem: "" },
      { bytes: 1_000, total: 1_000, problem: "slow" },
    ];
    assert.deepEqual(progress, isWatched ? expected : []);
  }
});

test("each added group takes half of a largest one, and a much smaller group waits for the next round", async () => {
  const sized = (lower: number, upper: number) => [
    groupOf(2, [rooms("", "4000/", 1, lower)]),
    groupOf(3, [rooms("4000/", "~", 1, upper)]),
  ];
  for (const [groups, count, expected] of [
    [sized(1_000, 500), 2, "2>4 -2000/; 3>5 4000/-a000/"],
    [sized(1_000, 499), 2, "2>4 -2000/; 2>5 -2000/"],
    [sized(0, 0), 1, "3>4 4000/-a000/"],
  ] as const) {
    const added = await start(groups).operator.addGroups(count);
    assert.deepEqual([show(added), added.groups, added.problems], [expected, [4, 5].slice(0, count), []]);
  }
  const { orders, problems } = await start([groupOf(2, [rooms("", "0001/", 1)])]).operator.addGroups(2);
  assert.deepEqual([orders, problems], [[], ["no group can be divided any more, so 2 groups stay empty"]]);
});

test("groups are added only if some keys may move, and the machines that may not are named", async () => {
  const adding = (keys: number) =>
    start([groupOf(2, [rooms("", "~"), keyspace("", "~", keys)])], { mayMoveAll: false });
  assert.deepEqual((await adding(1).operator.addGroups(1)).fixed, ["m"]);
  await assert.rejects(adding(0).operator.addGroups(1), /quorate range allow-moves m$/);
  assert.deepEqual((await start([groupOf(2, [rooms("", "~", 0)])]).operator.addGroups(1)).groups, [3]);
});

test("moves can be allowed only for a machine that a node has", async () => {
  const { operator, commands } = start(HALVES, {}, { nodes: [nodeOf(1, { keyed: ["m"] })] });
  await assert.rejects(operator.allowMoves("x"), { code: "UNKNOWN_MACHINE" });
  await operator.allowMoves("m");
  await operator.clearReport();
  assert.deepEqual(commands(), [{ kind: "allow-moves", machine: "m" }, { kind: "clear-report" }]);
});

test("the time limit begins when the earlier moves have ended", async () => {
  const { clock, world, operator } = start(HALVES, { moves: [{ id: 9 }] });
  clock.after(1_450, () => Object.assign(world, { catalog: catalogOf(2), groups: [] }));
  await assert.rejects(clock.finish(operator.merge(ROOMS)), { code: "NO_LEADER" });
  clock.assertSoonAfter(1_300 + 1_000);
});
