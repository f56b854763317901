import assert from "node:assert/strict";
import { test } from "node:test";
import { concatenate, encodeCbor, VALUES_MAX } from "@quorate/base";
import { operation } from "@quorate/kv";
import { keyed } from "@quorate/keyed";
import { fromReducer } from "@quorate/machine";
import { table, typed } from "@quorate/app";
import { UntypedRooms } from "@quorate/sdk";
import { hostLimitsOf } from "../../sim/src/world/node-options.ts";
import { listOf } from "../net/fuzz/bloat.ts";
import { startCluster } from "./virtual-cluster.ts";

const lengths = keyed(
  fromReducer({
    name: "lengths",
    version: 1,
    initial: [] as unknown[],
    apply: (state, list: ArrayLike<unknown>) => [state, list.length],
    query: (state, _list: unknown) => state.length,
  }),
);
const TOO_MANY = { code: "TOO_LARGE", outcome: "not-applied", message: /values, and the limit is 1048576/u };
/** Each takes 12 KB when it is decoded. */
const sparseObjects = (length: number) => Array.from({ length }, () => ({ 1000: 0 }));

test("a client refuses too many values without a node, and the same data passes in pieces or in a typed array", async (t) => {
  const cluster = await startCluster(t, { nodes: 1, groups: 1, machines: [lengths] });
  const q = cluster.connect();
  const room = q.keyed(lengths).at("a");
  const numbers = new Int16Array(7_000).fill(1000);
  assert.equal(await room.call(numbers), numbers.length);
  const list = sparseObjects(7_000);
  assert.equal(await room.call(list.slice(0, 3_000)), 3_000);
  await assert.rejects(
    q.transact((tx) => tx.in(room).call(list)),
    TOO_MANY,
  );
  assert.equal(await room.call([1]), 1, "the session goes on");

  await cluster.node(1).stop();
  await assert.rejects(room.call(list), TOO_MANY);
  await assert.rejects(room.read(list), TOO_MANY);
  const records = q.table(table({ name: "lists", record: typed<{ id: number; list: unknown }>(), key: "id" }));
  await assert.rejects(records.at("main").insert({ id: 1, list }), TOO_MANY);
});

test("a transaction of kv that is nested thousands of times is refused like one that is nested ten times", async (t) => {
  const { kv } = (await startCluster(t, { nodes: 1 })).connect();
  for (const depth of [10, 20, 20_000]) {
    let nested = operation.put("a", "b");
    for (let level = 0; level < depth; level++) nested = operation.transaction([], [nested]);
    const refusal = { code: "TOO_LARGE", refusal: "TOO_MANY" };
    await assert.rejects(kv.transaction().do(nested).commit(), refusal);
  }
});

test("a room with more values than a request is imported, unless the memory of the leader is too small", async (t) => {
  let dataBytesMax = 64 << 20;
  const hostLimits = { ...hostLimitsOf({}), dataBytesMax: () => dataBytesMax };
  const cluster = await startCluster(t, { nodes: 1, groups: 1, machines: [lengths], hostLimits });
  const q = cluster.connect();
  const rooms = new UntypedRooms(q.client, "lengths");
  const send = (state: Uint8Array) =>
    rooms.edit({ replaceRoom: "a", record: [state, null, null, []], overwrites: true }, {});
  await q.keyed(lengths).at("b").call([]);
  assert.equal(await send(listOf(0)), "done");

  const heavy = listOf({ 1000: 0 }, 1.1 * VALUES_MAX);
  const inPieces = concatenate([Uint8Array.of(0x82), encodeCbor(new Uint8Array(100_000)), heavy]);
  const withLinks = concatenate([Uint8Array.of(0xff, 0, 0, 0, 0), heavy]);
  for (const state of [heavy, inPieces, withLinks])
    await assert.rejects(send(state), { code: "MEMORY_FULL", outcome: "not-applied", message: /more memory/u });

  dataBytesMax = 1 << 30;
  await cluster.node(1).restart();
  assert.equal(await send(inPieces), "done");
  assert.equal(await q.keyed(lengths).at("a").read(null), 2);
});
