import assert from "node:assert/strict";
import { test } from "node:test";
import { listRanges } from "@quorate/cluster";
import { RANGE_TOPICS, rangeCodecs } from "@quorate/placement";
import { KEYSPACE_MACHINE } from "@quorate/ranges";
import {
  addEmptyGroups,
  findLowerPart,
  findTail,
  rangesByMachine,
  readRangeView,
} from "../../../packages/cluster/src/ranges/range-view.ts";
import { diskCodecs } from "../../../packages/cluster/src/groups/disk-survey.ts";
import { catalogOf, diskReportOf, failure, fakeCluster, nodeOf } from "../fakes.ts";
import { fakeRanges, groupOf, keyspace, rooms, segmentsOf, TENANT, TENANT_END } from "./fake-ranges.ts";

/** Group 2 gives the keys from "b" to "k" to group 3. */
function list(source: readonly string[], target: readonly string[]): string {
  const report = (group: number, revision: number, spans: readonly string[]) => ({
    group,
    revision,
    ranges: spans.map(([from, end]) => ({ machine: "m", from, end, keys: 1, bytes: 1 })),
  });
  const moves = [{ from: 2, to: 3, spans: [{ machine: "m", from: "b", end: "k" }] }];
  const view = { catalog: { ranges: { moves } }, groups: [report(2, 9, source), report(3, 5, target)] };
  return listRanges(view as never)
    .map(({ from, end, group, keys }) => `${from}${end}:${group}:${keys}`)
    .join(" ");
}

test("a list of ranges shows a moving slice once, whenever its two groups have answered", () => {
  assert.equal(list(["az"], []), "az:2:1");
  assert.equal(list(["az"], ["bd"]), "ab:2:1 bd:3:1 dz:2:0");
  for (const [source, target] of [
    ["dz", "bf"],
    ["fz", "bf"],
    ["fz", "bd"],
  ])
    assert.equal(list(["ab", source!], [target!]), "ab:2:1 bf:3:1 fz:2:1");
  // The first slice has stayed at the source.
  assert.equal(list(["ac", "fz"], ["cd"]), "ac:2:1 cf:3:1 fz:2:1");
  assert.equal(list([], ["bd"]), "bd:3:1");
  // The target has other ranges too.
  assert.equal(list(["fm"], ["Aa", "bd"]), "Aa:3:1 bf:3:1 fm:2:1");
  assert.equal(list(["gz"], ["bd", "ef"]), "be:3:1 ef:3:1 fg:3:0 gz:2:1");
});

test("a view has the newest report of each group, in order, from the present nodes that answer", async () => {
  const cluster = fakeCluster();
  const led = {
    1: [groupOf(3), groupOf(2, [], { revision: 9 })],
    2: [groupOf(2, [], { revision: 5 })],
    4: [groupOf(4)],
  };
  cluster.on[RANGE_TOPICS.report] = ({ at: node }) =>
    node in led ? rangeCodecs.report.encode({ node, busyMs: 0, groups: led[node], moves: [] }) : failure("DEADLINE");
  const nodes = [nodeOf(1), nodeOf(2), nodeOf(3), nodeOf(4, { state: "removed" })];
  const { groups } = await readRangeView(catalogOf(3, {}, { nodes }) as never, cluster.ask, false);
  assert.deepEqual(groups, [led[1][1], led[1][0]]);
});

test("the ranges of each machine are listed by key", () => {
  const groups = [
    groupOf(2, [rooms("k", "~"), keyspace("", "~")]),
    groupOf(3, [rooms("", "c")]),
    groupOf(4, [rooms("c", "k")]),
  ];
  const listed = [...rangesByMachine({ groups } as never)].map(([machine, all]) => [
    machine,
    all.map(({ group }) => group),
  ]);
  assert.deepEqual(listed, [
    ["m", [3, 4, 2]],
    [KEYSPACE_MACHINE, [2]],
  ]);
});

const showSpans = ({ spans }): string => spans.map(({ from, end }) => `${from}-${end}`).join(" ");

async function lowerPart(ranges: object[], by: "size" | "load" | "share", segments: object = {}, catalog: object = {}) {
  const { cluster, world } = fakeRanges([], catalog);
  Object.assign(world.segments, segments);
  const part = await findLowerPart(world as never, cluster.ask, groupOf(2, ranges) as never, by);
  return [showSpans(part), part.bytes];
}

test("the lower part of a group is found by size or load, and by position only to share few rooms", async () => {
  const segments = { size: segmentsOf("1000/", "5000/"), load: segmentsOf("1000/", "2000/") };
  const three = [rooms("", "3000/"), rooms("4000/", "6000/"), rooms("7000/", "~")];
  for (const [ranges, by, expected] of [
    [three, "size", ["-3000/ 4000/-5000/", 1_500]],
    [three, "load", ["-2000/", 1_500]],
    [[rooms("", "~", 1)], "size", ["-5000/", 500]],
    [[rooms("", "~", 0)], "size", ["", 0]],
    [[rooms("", "~", 0)], "share", ["-8000/", 500]],
    [[rooms("", "~", 63), keyspace("", "0001/", 1)], "share", ["-8000/", 500]],
    [[rooms("", "~", 64)], "share", ["-5000/", 500]],
  ] as const)
    assert.deepEqual(await lowerPart([...ranges], by, segments), expected);
  assert.deepEqual(await lowerPart(three, "size", segments, { mayMoveAll: false }), ["", 0]);
  assert.deepEqual(await lowerPart(three, "size"), ["", 0]);
});

test("if a large tenant is cut, only its keys move, and a small one is not cut", async () => {
  const [before, after] = [
    ["0001/x/y/a", "0001/x/y/b", "0002/x/y/a"],
    ["0009/x/y/a", "0009/x/y/b"],
  ];
  const tenant = (count: number) => Array.from({ length: count }, (_, index) => `${TENANT}${index}`);
  for (const [range, by, keys, expected] of [
    [keyspace, "size", [...before.slice(1), ...tenant(6)], `${TENANT}-${TENANT}2`],
    [keyspace, "size", [...before, ...tenant(5)], `-${TENANT}1`],
    [keyspace, "share", [...before.slice(1), ...tenant(6)], `-${TENANT}2`],
    [rooms, "size", [...before.slice(1), ...tenant(6)], `-${TENANT}2`],
    [keyspace, "size", [...before.slice(1), ...tenant(2), ...after], `-${TENANT}`],
    [rooms, "size", [...before.slice(1), ...tenant(2), ...after], `-${TENANT}1`],
  ] as const)
    assert.equal((await lowerPart([range("", "~")], by, { size: segmentsOf(...keys) }))[0], expected);
});

/** Clients write the keys 100 and up of `prefix`, and `elsewhere` keys of another tenant. 30 keys are stored. */
async function tail({ ranges = [keyspace("", "~")], prefix = TENANT, written = 100, elsewhere = 0, ...more } = {}) {
  const { stored = 30, middles = new Map() } = more as never;
  const { cluster, world } = fakeRanges([]);
  const keysOf = (start: string, length: number) =>
    segmentsOf(...Array.from({ length }, (_, index) => `${start}${100 + index}`));
  world.segments = {
    load: [...keysOf(prefix, written), ...keysOf("0009/x/y/", elsewhere)],
    size: keysOf(prefix, stored),
  };
  return showSpans(await findTail(cluster.ask, groupOf(2, ranges) as never, middles));
}

test("the tail of a tenant is split off if three quarters of the writes go to at most a quarter of the bytes", async () => {
  const found = `${TENANT}129-${TENANT_END}`;
  for (const [setup, expected] of [
    [{}, found],
    [{ written: 64 }, found],
    [{ written: 63 }, ""],
    [{ written: 85, elsewhere: 15 }, found],
    [{ written: 84, elsewhere: 16 }, ""],
    [{ ranges: [keyspace("", "~", 9, 80)] }, found],
    [{ ranges: [keyspace("", "~", 9, 79)] }, ""],
    [{ ranges: [rooms("", "~"), keyspace("", "0001/"), keyspace("0002/", `${TENANT}5`)] }, `${TENANT}129-${TENANT}5`],
    [{ ranges: [rooms("", "~"), keyspace("", "~", 0)] }, ""],
    [{ ranges: [keyspace("", "0001/")] }, ""],
    [{ prefix: "!" }, ""],
    [{ stored: 0 }, ""],
  ] as const)
    assert.equal(await tail(setup as never), expected, JSON.stringify(setup));
});

test("a tail is split off again only if the writes have passed the middle of the last survey", async () => {
  for (const [middle, isSplit] of [
    [`${TENANT}109`, true],
    [`${TENANT}110`, false],
  ] as const) {
    const middles = new Map([[2, middle]]);
    assert.deepEqual([(await tail({ middles } as never)) !== "", middles.get(2)], [isSplit, `${TENANT}150`]);
  }
});

test("new groups begin on staying nodes of the primary site, of which a majority must answer and be able to vote", async () => {
  const states = ["up", "drained", "up", "up", "leaving", "removed"];
  const nodes = states.map((state, index) => nodeOf(index + 1, { state, site: index < 2 ? "east" : undefined }));
  for (const { answering, unfit = [], standby, expected } of [
    { answering: [1, 2, 4, 5], expected: [1, 2, 4] },
    { answering: [1, 2, 3, 4], unfit: [2], expected: [1, 3, 4] },
    { answering: [3, 4, 5], expected: [3, 4, 1] },
    { answering: [3, 4, 5], unfit: [4], expected: null },
    { answering: [1, 2, 3, 4], standby: { primary: "east", standby: "west" }, expected: [1, 2] },
    { answering: [1, 2, 3, 4], standby: { primary: "north" }, expected: [1, 2, 3, 4] },
  ]) {
    const cluster = fakeCluster();
    const ask = async (node: number) => diskCodecs.report.encode(diskReportOf(node, { isFit: !unfit.includes(node) }));
    const view = { catalog: catalogOf(2, {}, { nodes, standby }), reports: answering.map((node) => ({ node })) };
    const added = addEmptyGroups(cluster.quorate, ask, view as never, { count: 1, isKept: true }, { timeoutMs: 1 });
    await (expected === null ? assert.rejects(added, /would have no quorum, because nodes 1, 2/) : added);
    const command = { kind: "add-groups", count: 1, existing: 2, nodes: expected, isKept: true };
    assert.deepEqual(cluster.take(), expected === null ? [] : [command]);
  }
});
