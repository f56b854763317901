import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { election } from "@quorate/lock";
import { keyed } from "@quorate/keyed";
import { fromReducer } from "@quorate/machine";
import { watchQuery } from "../../packages/sdk/src/watch-query.ts";
import { accounts, startBank, stepOf } from "./transactions/accounts.ts";
import { startCluster, type VirtualClient } from "./virtual-cluster.ts";

const text = (name: string) =>
  fromReducer({ name, version: 1, initial: "", apply: (_, next: string) => [next, null], query: (state) => state });
const [note, rooms] = [text("note"), keyed(text("rooms"))];
const chief = (q: VirtualClient) => election("chief", q.client, q.lock);

async function firstOf<T>(events: AsyncIterable<T>): Promise<T | undefined> {
  for await (const event of events) return event;
  return undefined;
}

async function stateWhenSynced(events, key: string) {
  let state;
  for await (const event of events) {
    if (event.kind === "synced") break;
    if (event.key === key) state = event.state;
  }
  return state;
}

const FIRST_VALUES: Record<string, (q: VirtualClient) => Promise<unknown>> = {
  machine: (q) => firstOf(q.machine(note).watch()),
  query: (q) => firstOf(watchQuery(q.machine(note), null)),
  room: (q) => firstOf(q.keyed(rooms).at("a").watch()),
  "query of a room": (q) => firstOf(watchQuery(q.keyed(rooms).at("a"), null)),
  "all rooms": (q) => stateWhenSynced(q.keyed(rooms).watchAll(), "a"),
  election: async (q) => Buffer.from((await firstOf(chief(q).observe()))!.value).toString(),
  "followed keys": async (q) => (await q.kv.follow("k")).get("k")?.text,
  "followed keyspace": async (q) => (await q.keyspace("space").follow("k")).get("k")?.text,
};
const ALL_NEW = Object.fromEntries(Object.keys(FIRST_VALUES).map((kind) => [kind, "new"]));

async function readFirstValues(q: VirtualClient) {
  const entries = Object.entries(FIRST_VALUES).map(async ([kind, read]) => [kind, await read(q)]);
  return Object.fromEntries(await Promise.all(entries));
}

/** Everything has the value "old", until `write` is called. */
async function start(t: TestContext) {
  const cluster = await startCluster(t, { groups: 1, machines: [note, rooms] });
  const q = cluster.connect({ endpoints: [cluster.endpointOf(1), cluster.endpointOf(2)] });
  const leadership = await chief(q).campaign(Buffer.from("old"));
  const write = async (value: string) => {
    await q.machine(note).call(value);
    await q.keyed(rooms).at("a").call(value);
    await q.kv.put("k", value);
    await q.keyspace("space").put("k", value);
    await leadership.proclaim(Buffer.from(value));
  };
  await write("old");
  const atThird = () => cluster.connect({ endpoints: [cluster.endpointOf(3)] });
  await readFirstValues(atThird());
  return { cluster, world: cluster.world, third: cluster.node(3), write, atThird };
}

test("each kind of watch begins with the present state on a node that restarts before its peers", async (t) => {
  const { cluster, world, third, write, atThird } = await start(t);
  await third.stop();
  await write("new");
  for (const node of cluster.others(third)) node.kill();
  await third.start();
  const firstValues = readFirstValues(atThird());
  await world.sleep(3_000);
  await Promise.all(cluster.others(third).map((node) => node.start()));
  assert.deepEqual(await firstValues, ALL_NEW);
});

test("each kind of watch begins with the present state on a node that was cut off", async (t) => {
  const { cluster, world, third, write, atThird } = await start(t);
  const heal = world.cut(third, cluster.others(third));
  await write("new");
  const firstValues = readFirstValues(atThird());
  await world.sleep(3_000);
  heal();
  assert.deepEqual(await firstValues, ALL_NEW);
});

test("a watch that waits for a leader does not hold up the stale reads of its client", async (t) => {
  const { cluster, world, third, atThird } = await start(t);
  for (const node of cluster.others(third)) node.kill();
  const q = atThird();
  const first = firstOf(q.machine(note).watch());
  await world.sleep(5_000);
  for (let count = 0; count < 100; count++) {
    assert.equal(await q.machine(note).read(null, { level: "stale", timeoutMs: 50 }), "old");
    await world.sleep(50);
  }
  await q.close();
  assert.equal(await first, undefined);
});

test("a watch of a room begins with an acknowledged transaction that the room's group has not resolved", async (t) => {
  const { cluster, world, q, a, b } = await startBank(t);
  const held = world.hold((packet) => packet.kind === "request" && stepOf(packet.frame) === "resolve");
  await q.atomic().call(a, -30).call(b, 30).commit();
  const other = cluster.connect().keyed(accounts);
  const firstValues = [a, b].flatMap(({ key }) => [
    firstOf(other.at(key).watch()),
    firstOf(watchQuery(other.at(key), null)),
    stateWhenSynced(other.watchAll(), key),
  ]);
  await world.sleep(300);
  assert.ok(held.packets.length > 0);
  held.end();
  assert.deepEqual(await Promise.all(firstValues), [70, 70, 70, 30, 30, 30]);
});
