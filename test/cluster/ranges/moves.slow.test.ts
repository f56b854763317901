import assert from "node:assert/strict";
import { test } from "node:test";
import { rangesOf } from "@quorate/catalog";
import { GROUP_MAP_TOPIC, groupMapAnswer, routerOf } from "@quorate/client";
import { keyed } from "@quorate/keyed";
import { fromReducer } from "@quorate/machine";
import { ALL_KEYS, groupOf, KEYSPACE_MACHINE, positionBound, positionOf, tenantPrefix } from "@quorate/ranges";
import { sampleRows } from "../../abridged.ts";
import { readMetaTable } from "../../../packages/cluster/src/ranges/meta-table.ts";
import { SLICE_BYTES } from "../../../packages/cluster/src/ranges/slice-move.ts";
import { changeRanges } from "../../../packages/cluster/src/runtime/group-calls.ts";
import { hostLimitsOf } from "../../../sim/src/world/node-options.ts";
import { collect, counter, COUNTERS, names, ORDERS, startRanges } from "./range-cluster.ts";

const FAST = { rangeRoundMs: 300, mergeAfterMs: 500, mergeCommandsPerSecond: 1_000 };

test("added groups take only their share, and calls, watches and the map follow the rooms", async (t) => {
  const { cluster, quorate, operator, eventually } = await startRanges(t);
  const rooms = quorate.keyed(counter);
  const keys = names(200);
  await Promise.all(keys.map((key) => rooms.at(key).call(1)));
  const locate = () => Promise.all(keys.map(async (key) => (await rooms.at(key).location()).group));
  const before = await locate();
  const watches = keys.slice(0, 20).map((key) => rooms.at(key).watch()[Symbol.asyncIterator]());
  await Promise.all(watches.map((watch) => watch.next()));
  const added = await operator.addGroups(1);
  assert.deepEqual([added.groups, added.problems], [[4], []]);
  assert.deepEqual(new Set(await Promise.all(keys.map((key) => rooms.at(key).call(1)))), new Set([2]));
  for (const watch of watches) while ((await watch.next()).value !== 2);
  const after = await locate();
  const moved = after.filter((group, index) => group !== before[index]);
  assert.ok(
    moved.length > 35 && moved.length < 70 && moved.every((group) => group === 4),
    `${moved.length} have moved`,
  );
  for (const node of cluster.nodes) node.losePower();
  await Promise.all(cluster.nodes.map((node) => node.start()));
  const reader = cluster.connect();
  assert.deepEqual(await collect(reader.keyed(counter).keys()), keys);
  await eventually(async () => {
    const map = groupMapAnswer.decode(await reader.client.askNode(null, GROUP_MAP_TOPIC, new Uint8Array(0)))!;
    return keys.every((key, index) => groupOf(map, "counter", key) === after[index]);
  });
});

test("a transaction reads across two ranges that were merged since its client used them", async (t) => {
  const { quorate, operator } = await startRanges(t);
  const orders = quorate.keyspace("orders");
  await Promise.all(names(40).map((key) => orders.put(key, key)));
  await operator.split(ORDERS, `${ORDERS.from}key-0030`);
  assert.equal((await orders.count({ prefix: "" })).count, 40);
  await operator.merge(ORDERS);
  const counted = await quorate.transact(async (transaction) => {
    const { count } = await transaction.in(orders).count({ prefix: "" });
    transaction.in(orders).put("count", String(count));
    return count;
  });
  assert.equal(counted, 40);
});

test("a manual cut outlives automatic merges, until it is merged by hand", async (t) => {
  const { world, quorate, operator, rangesIn } = await startRanges(t, { rangeLimits: FAST });
  const orders = quorate.keyspace("orders");
  await Promise.all(names(40).map((key) => orders.put(key, key)));
  await operator.split(ORDERS, `${ORDERS.from}key-0030`);
  await world.sleep(2_000);
  assert.deepEqual((await rangesIn(ORDERS)).at(-1)!.keys, 10);
  await operator.split(ORDERS);
  assert.equal((await rangesIn(ORDERS)).length, 3);
  await assert.rejects(operator.merge(ORDERS, `${ORDERS.from}other`), /no range begins/u);
  await operator.merge(ORDERS);
  assert.equal((await rangesIn(ORDERS)).length, 1);
  assert.deepEqual(
    (await collect(orders.scan({ prefix: "" }))).map(({ text }) => text),
    names(40),
  );
  assert.deepEqual(
    (await operator.split(COUNTERS)).orders.map(({ to }) => to),
    [4],
    "an empty group is reused",
  );
  await assert.rejects(operator.split({ ...COUNTERS, machine: "other" }), { code: "UNKNOWN_MACHINE" });
});

test("a growing keyspace spreads over five nodes, and returns to one range when it is deleted", async (t) => {
  const rangeLimits = { ...FAST, splitBytes: 100_000, mergeBytes: 25_000 };
  const { cluster, quorate, operator, rangesIn, eventually } = await startRanges(t, {
    nodes: 5,
    machines: [],
    groups: 5,
    rangeLimits,
  });
  const orders = quorate.keyspace("orders");
  const keys = names(100);
  await Promise.all(keys.map((key) => orders.put(key, "x".repeat(5_000))));
  await eventually(async () => {
    const ranges = await rangesIn(ORDERS);
    return ranges.length > 5 && ranges.every(({ bytes }) => bytes <= 100_000);
  });
  const groups = (await rangesIn(ORDERS)).map(({ group }) => group);
  for (const node of cluster.nodes) assert.ok(groups.some((group) => node.replica(group) !== null));
  const all = { machine: KEYSPACE_MACHINE, ...ALL_KEYS };
  const bounds = (ranges) => JSON.stringify(ranges.map(({ from, group }) => [from, group]));
  await eventually(async () => bounds(await readMetaTable(quorate, {})) === bounds(await rangesIn(all)));
  const fresh = cluster.connect().keyspace("orders");
  assert.deepEqual(
    (await collect(fresh.scan({ prefix: "" }))).map(({ key }) => key),
    keys,
  );
  await Promise.all(keys.map((key) => orders.delete(key)));
  await eventually(async () => {
    const owners = (await operator.read()).groups.filter(({ ranges }) => ranges.length > 0);
    return (await rangesIn(ORDERS)).length === 1 && owners.length === 5;
  });
});

for (const isAscending of [true, false]) {
  test(`a group that fills up gives ${isAscending ? "its tail away" : "nothing away if its keys come in no order"}`, async (t) => {
    const rangeLimits = { rangeRoundMs: 300, splitBytes: 540_000, mergeCommandsPerSecond: 10 };
    const { cluster, world, quorate, rangesIn } = await startRanges(t, { machines: [], rangeLimits });
    const orders = quorate.keyspace("orders");
    const keys = names(3_000);
    for (let first = 0; first < keys.length; first += 50, await world.sleep(first < 2_200 ? 20 : 120)) {
      const indexes = Array.from({ length: 50 }, (_, index) => ((first + index) * (isAscending ? 1 : 997)) % 3_000);
      await Promise.all(indexes.map((index) => orders.put(keys[index]!, "")));
    }
    const ranges = await rangesIn(ORDERS);
    const moved = cluster.nodes.reduce((sum, node) => sum + node.assembled.ranges.counts.bytes, 0);
    assert.equal(ranges.length, isAscending ? 2 : 1);
    assert.ok(moved < 30_000, `${moved} bytes have moved`);
    assert.equal((await orders.count({ prefix: "" })).count, keys.length);
  });
}

test("a group splits although its replicas take only one read at a time", async (t) => {
  const options = { machines: [], limits: { readsMax: 1 }, rangeLimits: { ...FAST, splitBytes: 100_000 } };
  const { quorate, rangesIn, eventually } = await startRanges(t, options);
  for (const key of names(30)) await quorate.keyspace("orders").put(key, "x".repeat(5_000));
  await eventually(async () => (await rangesIn(ORDERS)).length > 1);
});

test("an import that is faster than the rounds fills one group after the other, which split once it has ended", async (t) => {
  const rangeLimits = { splitBytes: 200_000, moveRetryMs: 10_000 };
  const { cluster, world, quorate, eventually } = await startRanges(t, { machines: [], groups: 1, rangeLimits });
  const movedBytes = () => cluster.nodes.reduce((sum, node) => sum + node.assembled.ranges.counts.bytes, 0);
  const keys = names(6_000);
  for (let first = 0; first < keys.length; first += 50, await world.sleep(100))
    await Promise.all(keys.slice(first, first + 50).map((key) => quorate.keyspace("orders").put(key, "")));
  const duringImport = movedBytes();
  assert.ok(duringImport < 200_000, `${duringImport} bytes have moved`);
  await eventually(() => Promise.resolve(movedBytes() > duringImport + 200_000));
  assert.equal((await quorate.keyspace("orders").count({ prefix: "" })).count, keys.length);
});

for (const [where, dataBytesMax] of sampleRows([
  ["in memory", Infinity],
  ["on disk", 100_000],
] as const)) {
  test(`the keys that are appended after a tail was ordered stay behind, except for the last ones: ${where}`, async (t) => {
    const hostLimits = { ...hostLimitsOf({ checkpointBytes: 1 << 20 }), dataBytesMax: () => dataBytesMax };
    const { cluster, quorate, operator, rangesIn, eventually } = await startRanges(t, {
      machines: [],
      groups: 2,
      hostLimits,
    });
    await Promise.all(names(400).map((key) => quorate.keyspace("orders").put(key, "x".repeat(20_000))));
    const from = (await rangesIn(ORDERS))[0]!.group;
    const order = { from, to: 5 - from, spans: [ORDERS], bytes: 0, why: `group ${from} is filling up at its end` };
    const plannedAt = rangesOf((await operator.read()).catalog).changedAt;
    await changeRanges(quorate, { kind: "order-move", order, cut: null, plannedAt }, { timeoutMs: 5_000 });
    await eventually(async () => rangesOf((await operator.read()).catalog).moves.length === 0);
    const [kept, tail] = await rangesIn(ORDERS);
    const { count } = await quorate.keyspace("orders").count({ prefix: "" });
    assert.deepEqual([kept!.group, tail!.group, count], [order.from, order.to, 400]);
    const moved = cluster.nodes.reduce((sum, node) => sum + node.assembled.ranges.counts.bytes, 0);
    assert.ok(moved < 1.1 * SLICE_BYTES, `${moved} bytes have moved`);
  });
}

test("a large group does not give away one tail after the other of a small, busy tenant", async (t) => {
  const rangeLimits = { rangeRoundMs: 300, splitBytes: 540_000, mergeCommandsPerSecond: 10 };
  const { cluster, world, quorate } = await startRanges(t, { machines: [], groups: 1, rangeLimits });
  await Promise.all(names(40).map((key) => quorate.keyspace("archive").put(key, "x".repeat(10_000))));
  for (let round = 0; round < 16; round++, await world.sleep(400))
    await Promise.all(names(80).map((key) => quorate.keyspace("orders").put(key, "")));
  const slices = cluster.nodes.reduce((sum, node) => sum + node.assembled.ranges.counts.slices, 0);
  assert.ok(slices <= 1, `${slices} slices have moved`);
});

test("the busiest group of an overloaded node splits at the middle of its load", async (t) => {
  let busyNode = 0;
  const { cluster, world, quorate, rangesIn, eventually } = await startRanges(t, {
    rangeLimits: { rangeRoundMs: 300, splitAfterMs: 600, mergeCommandsPerSecond: 10 },
    perNode: ({ id, clock }) => ({ busyMs: () => (id === busyNode ? clock.nowMs() : 0) }),
  });
  const orders = quorate.keyspace("orders");
  await Promise.all(names(100).map((key) => orders.put(key, "")));
  busyNode = (await cluster.leader((await rangesIn(ORDERS))[0]!.group)).id;
  const state = { isOver: false };
  const load = (async () => {
    for (; !state.isOver; await world.sleep(50)) await Promise.all(names(10).map((key) => orders.put(key, "hot")));
  })();
  await eventually(async () => (await rangesIn(ORDERS)).length > 1);
  state.isOver = true;
  await load;
  assert.match((await rangesIn(ORDERS))[1]!.from, /key-000[4-6]$/u);
});

for (const victim of sampleRows(["source", "target", "main"] as const)) {
  test(`a move of many slices ends although the leader of the ${victim} group dies`, async (t) => {
    const { cluster, world, quorate, operator, rangesIn } = await startRanges(t, {
      limits: { commandBytesMax: 1 << 20, segmentBytes: 4 << 20, unitBytesMax: 3 << 20 },
    });
    const orders = quorate.keyspace("orders");
    const keys = names(24);
    for (const key of keys) await orders.put(key, key.padEnd(40_000));
    const source = (await rangesIn(ORDERS))[0]!.group;
    const split = operator.split(ORDERS, `${ORDERS.from}key-0001`);
    await world.until(() => cluster.nodes.some((node) => node.assembled!.ranges.counts.slices > 0));
    (await cluster.leader({ source, target: 4, main: 1 }[victim])).kill();
    assert.deepEqual((await split).problems, []);
    assert.equal((await rangesIn(ORDERS)).at(-1)!.keys, 23);
    assert.deepEqual(
      (await collect(orders.scan({ prefix: "" }))).map(({ text }) => text.trim()),
      keys,
    );
  });
}

test("a room with a session stays, and the others move", async (t) => {
  const chat = keyed(
    fromReducer<number, null, null>({
      name: "chat",
      version: 1,
      initial: 0,
      apply: (count) => [count + 1, null],
      sessionEnded: (count) => count,
    }),
  );
  const { cluster, quorate, operator, rangesIn } = await startRanges(t, { machines: [chat], groups: 1 });
  const visitor = cluster.connect();
  await Promise.all(names(10).map((key) => visitor.keyed(chat).at(key).call(null)));
  await visitor.close();
  await quorate.keyed(chat).at("key-0005").call(null);
  const within = { machine: "chat", ...ALL_KEYS };
  const { problems } = await operator.split(within, positionBound(1));
  assert.match(problems.join(), /sessions/u);
  const kept = (await rangesIn(within)).filter(({ group, keys }) => group === 2 && keys > 0);
  assert.deepEqual(
    kept.map(({ from, keys }) => [from, keys]),
    [[positionBound(positionOf("key-0005")), 1]],
  );
  assert.equal(rangesOf((await operator.read()).catalog).moves.length, 0);
});

test("a lookup reveals no bound inside another tenant", async (t) => {
  const { cluster, quorate, operator } = await startRanges(t, { groups: 1 });
  await quorate.keyspace("orders").put("a", "1");
  await operator.split(ORDERS, `${ORDERS.from}secret`);
  for (const tenant of ["ann", "ben", "cy", "dee"]) {
    const range = await routerOf(cluster.connect().client).locate(KEYSPACE_MACHINE, tenantPrefix("mail", tenant));
    assert.doesNotMatch(range.from + range.end, /orders/u);
  }
});

test("a bulk import on a busy node splits its group long before the next round", async (t) => {
  const splitBytes = 1 << 20;
  const rangeLimits = { splitBytes, rangeRoundMs: 60_000 };
  const { cluster, world, quorate, rangesIn } = await startRanges(t, { machines: [], nodes: 1, rangeLimits });
  const orders = quorate.keyspace("orders");
  await orders.put("first", "");
  await world.sleep(1_000);
  const node = cluster.node(1);
  // On a busy node, each local read waits for a long turn.
  for (const replica of node.assembled.keyedGroups.replicas) {
    const read = replica.read.bind(replica);
    t.mock.method(replica, "read", (level, ...rest) => node.process!.clock.after(100, () => read(level, ...rest)));
  }
  let written = 0;
  for (; node.assembled.ranges.counts.slices === 0; written += 10_000, await world.sleep(20)) {
    assert.ok(written < 2 * splitBytes, "no key has moved yet");
    await orders.put(`key-${(written * 7_919) % 1_000_003}`, "x".repeat(10_000));
  }
  assert.ok((await rangesIn(ORDERS)).length > 1);
});
