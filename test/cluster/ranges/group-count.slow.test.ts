import assert from "node:assert/strict";
import { test } from "node:test";
import { createAskNode, readClusterView, readForecast } from "@quorate/cluster";
import { keyed } from "@quorate/keyed";
import { fromReducer } from "@quorate/machine";
import { adviseMerge, chooseMachines, countGroupsForNodes, RANGE_LIMITS } from "@quorate/placement";
import { KEYSPACE_MACHINE } from "@quorate/ranges";
import { counter, COUNTERS, names, ORDERS, startRanges } from "./range-cluster.ts";

const FAST = { rangeRoundMs: 300, splitAfterMs: 2_000 };
const VALUE = "x".repeat(1_000);

const countUsed = async (operator) => (await operator.read()).groups.filter(({ ranges }) => ranges.length > 0).length;
const adviceOf = ({ nodes }) =>
  nodes.map(({ assembled }) => assembled.status()).flatMap((status) => status.groupsAdvised ?? []);

for (const [nodes, groups] of [
  [1, 1],
  [5, 1],
  [6, 2],
])
  test(`${nodes} nodes begin with ${groups} keyed groups`, async (t) => {
    const { quorate, operator } = await startRanges(t, { machines: [], groups: undefined, nodes });
    assert.equal((await operator.read()).catalog.groups.length, 0);
    await quorate.keyspace("orders").put("a", "1");
    assert.equal((await operator.read()).catalog.groups.length, groups);
  });

test("only nodes that stay and may vote call for groups, and more replicas need more of them", () => {
  const nodes = (count, more = {}) => Array.from({ length: count }, () => ({ state: "up", site: "east", ...more }));
  const count = (catalog) => countGroupsForNodes({ groups: [], ...catalog });
  assert.equal(count({ nodes: [...nodes(5), ...nodes(1, { state: "drained" })] }), 2);
  assert.equal(
    count({ nodes: [...nodes(5), ...nodes(1, { state: "leaving" }), ...nodes(3, { state: "removed" })] }),
    1,
  );
  assert.equal(count({ nodes: [...nodes(3), ...nodes(3, { site: "west" })], standby: { primary: "east" } }), 1);
  assert.equal(count({ nodes: nodes(9), sites: { replicas: 5 } }), 1);
});

/** Starts a cluster with one group, whose nodes then no longer know that an operator has chosen this. */
async function startGrown(t, nodes, options = {}, limits = {}) {
  const rangeLimits = { ...FAST, mergeAfterMs: 500, ...limits };
  const started = await startRanges(t, { nodes, groups: 1, rangeLimits, ...options });
  await Promise.all(names(100).map((key) => started.quorate.keyspace("orders").put(key, "")));
  await started.world.sleep(3_000);
  assert.equal(await countUsed(started.operator), 1);
  for (const node of started.cluster.nodes) {
    node.losePower();
    node.configure({ groups: undefined });
  }
  await Promise.all(started.cluster.nodes.map((node) => node.start()));
  return started;
}

test("the splits for new nodes end, also if one tenant has all keys", async (t) => {
  const { world, operator, eventually } = await startGrown(t, 9, { machines: [] });
  await eventually(async () => (await countUsed(operator)) === 3);
  await world.sleep(3_000);
  const { groups, ranges } = (await operator.read()).catalog;
  assert.deepEqual([groups.length, ranges.ended.length, ranges.moves], [3, 2, []]);
});

test("five nodes share a keyspace that no snapshot has, as forecast, and keep its parts apart", async (t) => {
  const rangeLimits = { ...FAST, splitBytes: 256_000, mergeAfterMs: 500 };
  const started = await startRanges(t, { groups: undefined, rangeLimits });
  const { cluster, world, quorate, admin, operator, rangesIn, eventually } = started;
  const forecast = async (node) => {
    await eventually(async () => (await operator.read()).reports.length === node);
    const seen = await readClusterView(admin, { timeoutMs: 5_000 });
    return (await readForecast(node, seen, createAskNode(admin.client))).kind;
  };
  await quorate.keyspace("orders").put("a", "");
  await cluster.join();
  assert.equal(await forecast(4), "small");
  await cluster.join();
  assert.equal(await forecast(5), "small");
  await Promise.all(names(100).map((key) => quorate.keyspace("orders").put(key, VALUE)));
  assert.equal(await forecast(5), "bytes");
  await eventually(async () => (await rangesIn(ORDERS)).filter(({ keys }) => keys > 40).length === 2);
  await world.sleep(3_000);
  const { groups, ranges } = (await operator.read()).catalog;
  assert.deepEqual(
    groups[1].firstMembers.map(({ node }) => node).filter((node) => node > 3),
    [4, 5],
  );
  assert.equal(ranges.ended.length, groups.length - 1, "each move has filled a new group, and none was undone");
  assert.deepEqual(adviceOf(cluster), []);
  const placed = (await readClusterView(admin, { timeoutMs: 5_000 })).groups.slice(1).map(({ bytes }) => bytes);
  assert.ok(placed.reduce((sum, bytes) => sum + bytes) > 80_000, `the placement sees ${placed.join(" and ")} bytes`);
  await assert.rejects(operator.mergeGroups(1), { code: "BAD_OPTION", message: /nodes for 2 groups/u });
  const merged = await operator.mergeGroups(2);
  assert.deepEqual([merged.groups.length, merged.problems], [2, []]);
});

test("an operator may merge the groups that have relieved three of four nodes", async (t) => {
  const rangeLimits = { ...FAST, splitBytes: 256_000, mergeAfterMs: 500 };
  const { quorate, operator, eventually } = await startRanges(t, { nodes: 4, groups: undefined, rangeLimits });
  await Promise.all(names(100).map((key) => quorate.keyspace("orders").put(key, VALUE)));
  await eventually(async () => (await countUsed(operator)) > 1);
  const merged = await operator.mergeGroups(1);
  assert.deepEqual([merged.groups.length, merged.problems], [1, []]);
  assert.equal((await quorate.keyspace("orders").count({ prefix: "" })).count, 100);
});

test("a value with most of the bytes does not move back and forth for new nodes", async (t) => {
  const rangeLimits = { ...FAST, splitBytes: 160_000, moveRetryMs: 1_000 };
  const { world, quorate, operator } = await startRanges(t, { nodes: 5, groups: undefined, rangeLimits });
  await quorate.keyspace("orders").put("a", VALUE.repeat(60));
  await Promise.all(names(5).map((key) => quorate.keyspace("orders").put(key, VALUE)));
  await world.sleep(5_000);
  assert.equal((await operator.read()).catalog.groups.length, 1);
});

test("a sixth node does not lower the size at which groups split at once", async (t) => {
  const rangeLimits = { ...FAST, splitBytes: 20_000, splitLateBytes: 1_000_000, mergeAfterMs: 6_000 };
  const { world, quorate, operator, eventually } = await startRanges(t, { nodes: 6, groups: 1, rangeLimits });
  await Promise.all(names(30).map((key) => quorate.keyspace("orders").put(key, VALUE)));
  await world.sleep(2_000);
  assert.equal(await countUsed(operator), 1);
  await eventually(async () => (await countUsed(operator)) > 1);
});

test("a merge keeps as many groups as the data needs", async (t) => {
  const { quorate, operator } = await startRanges(t, { groups: 8, rangeLimits: { splitBytes: 100_000 } });
  await Promise.all(names(110).map((key) => quorate.tenants("orders").at(key).put("a", VALUE)));
  await assert.rejects(operator.mergeGroups(1), { code: "BAD_OPTION", message: /split again at 100000/u });
  assert.equal((await operator.mergeGroups()).groups.length, 3);
});

test("if the rooms of the chosen machine must stay, the other machines are divided", async (t) => {
  const reducer = { name: "chats", version: 1, initial: "", apply: (_, text) => [text, null] };
  const chats = keyed(fromReducer({ ...reducer, sessionEnded: (state) => state }));
  const rangeLimits = { ...FAST, splitBytes: 100_000, moveRetryMs: 1_000 };
  const { quorate, rangesIn, eventually } = await startRanges(t, { machines: [chats], groups: 1, rangeLimits });
  for (const key of names(8)) await quorate.keyed(chats).at(key).call(VALUE.repeat(11));
  await Promise.all(names(20).map((key) => quorate.keyspace("orders").put(key, VALUE)));
  await eventually(async () => (await rangesIn(ORDERS)).some(({ group, keys }) => group !== 2 && keys > 0));
});

test("nodes that have stayed for a while get a group, which no merge takes away", async (t) => {
  const { world, quorate, operator, eventually } = await startGrown(t, 6);
  const rooms = names(100).map((key) => quorate.keyed(counter).at(key));
  await Promise.all(rooms.map((room) => room.call(1)));
  await eventually(async () => (await countUsed(operator)) === 2);
  await world.sleep(5_000);
  assert.deepEqual(new Set(await Promise.all(rooms.map((room) => room.call(1)))), new Set([2]));
  const groups = await Promise.all(rooms.map(async (room) => (await room.location()).group));
  assert.ok(Math.abs(groups.filter((group) => group === 3).length - 50) < 15);
  assert.equal((await operator.read()).catalog.groups.length, 2);
  await assert.rejects(operator.mergeGroups(1), { code: "BAD_OPTION", message: /nodes for 2 groups/u });
});

test("three nodes split a group only at the lowest of their late sizes", async (t) => {
  const rangeLimits = { ...FAST, splitBytes: 20_000, splitLateBytes: 1_000_000 };
  const { cluster, world, quorate, operator, eventually } = await startRanges(t, { groups: 1, rangeLimits });
  await Promise.all(names(100).map((key) => quorate.keyspace("orders").put(key, VALUE)));
  await world.sleep(3_000);
  assert.equal(await countUsed(operator), 1);
  const small = cluster.nodes.find(({ assembled }) => assembled.status().role !== "leader");
  small.losePower();
  small.configure({ rangeLimits: { ...rangeLimits, splitLateBytes: 90_000 } });
  await small.start();
  await eventually(async () => (await countUsed(operator)) === 2);
});

test("a split by size goes between machines, or else through the largest alone", () => {
  const choose = (sizes, share = 1 / 2) => Object.fromEntries(chooseMachines(new Map(Object.entries(sizes)), share));
  assert.deepEqual(choose({ rooms: 70, tables: 30 }), { tables: 1 });
  assert.deepEqual(choose({ rooms: 70, tables: 20, more: 10 }), { tables: 1, more: 1 });
  assert.deepEqual(choose({ rooms: 90, tables: 10, empty: 0 }), { rooms: 1 / 2 });
  assert.deepEqual(choose({ rooms: 50, tables: 50 }, 1 / 4), { rooms: 1 / 2 });
});

test("a group that has grown too large keeps the rooms of a machine together, if its keyspaces can go", async (t) => {
  const notes = keyed(fromReducer({ name: "notes", version: 1, initial: "", apply: (_, text) => [text, null] }));
  const options = { machines: [notes], groups: 1, rangeLimits: { ...FAST, splitBytes: 150_000 } };
  const { quorate, operator, rangesIn, eventually } = await startRanges(t, options);
  for (const key of names(60)) await quorate.keyspace("orders").put(key, VALUE);
  for (const key of names(100)) await quorate.keyed(notes).at(key).call(VALUE);
  await eventually(async () => (await rangesIn(ORDERS)).every(({ group }) => group === 3));
  const owners = (await operator.read()).groups.map(({ ranges }) => [...new Set(ranges.map(({ machine }) => machine))]);
  assert.deepEqual(owners[0], ["notes"]);
  assert.deepEqual(owners[1], [KEYSPACE_MACHINE]);
  assert.equal((await quorate.keyspace("orders").count({ prefix: "" })).count, 60);
});

test("the status advises a merge of groups that share their nodes, and the merge keeps all keys", async (t) => {
  const { cluster, quorate, operator, eventually } = await startRanges(t, { groups: undefined, rangeLimits: FAST });
  const rooms = names(100).map((key) => quorate.keyed(counter).at(key));
  await Promise.all(rooms.map((room) => room.call(1)));
  await quorate.keyspace("orders").put("a", "1");
  await operator.addGroups(2);
  await eventually(() => Promise.resolve(adviceOf(cluster).join() === "1"));
  await operator.split(COUNTERS);
  const merged = await operator.mergeGroups();
  assert.deepEqual([merged.groups.length, merged.problems, await countUsed(operator)], [1, [], 1]);
  assert.deepEqual((await operator.read()).catalog.ranges.cuts, []);
  assert.deepEqual(new Set(await Promise.all(rooms.map((room) => room.call(1)))), new Set([2]));
  assert.equal((await quorate.keyspace("orders").get("a")).text, "1");
  await eventually(() => Promise.resolve(adviceOf(cluster).length === 0));
  assert.deepEqual((await operator.mergeGroups()).orders, []);
});

test("no merge is advised that a split would undo, or that an operator has cut", () => {
  const advise = (sizes, more = {}) => {
    const groups = sizes.map((bytes) => ({ ranges: [{ bytes }] }));
    return adviseMerge({ groups, groupsForNodes: 1, cuts: [], ...more }, { ...RANGE_LIMITS, splitBytes: 100 });
  };
  assert.deepEqual(advise([20, 20, 20]), [3, 2]);
  assert.equal(advise([40, 40, 40]), null);
  assert.equal(advise([1, 1, 1], { groupsForNodes: 2 }), null);
  assert.equal(advise([1, 1, 1], { cuts: [{}] }), null);
});

test("a transaction in one group is counted, and its refusal names its part", async (t) => {
  const { cluster, quorate } = await startRanges(t, { groups: 1 });
  const [a, b] = ["a", "b"].map((key) => quorate.keyed(counter).at(key));
  assert.deepEqual(await quorate.atomic().call(a, 1).call(b, 2).commit(), { succeeded: true, results: [1, 2] });
  assert.equal((await quorate.atomic().call(a, 1).call(b, 2, { expect: 0 }).commit()).failedPart, 1);
  const outcomes = cluster.nodes.flatMap(({ assembled }) => [...assembled.transactions.outcomes]);
  assert.deepEqual(Object.fromEntries(outcomes), { committed: 1, unmet: 1 });
  assert.equal(await a.read(), 1);
});

test("the group for new nodes begins on them, also if the first group began on fewer nodes than it has now", async (t) => {
  const options = { nodes: 1, groups: undefined, rangeLimits: FAST, repairAfterMs: 5_000 };
  const { cluster, quorate, operator, eventually } = await startRanges(t, options);
  await quorate.keyed(counter).at("a").call(1);
  while (cluster.nodes.length < 3) await cluster.join();
  await eventually(async () => cluster.node(1).replica(2).state().membership.members.voters.length === 3);
  while (cluster.nodes.length < 6) await cluster.join();
  await eventually(async () => (await countUsed(operator)) === 2);
  const { firstMembers } = (await operator.read()).catalog.groups[1];
  assert.deepEqual(
    firstMembers.map(({ node }) => node),
    [4, 5, 6],
  );
});
