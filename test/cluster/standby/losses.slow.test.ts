import assert from "node:assert/strict";
import { test } from "node:test";
import { RangeOperator } from "@quorate/cluster";
import { ORDERS } from "../ranges/range-cluster.ts";
import { failOver, losePrimary, startTwoSites } from "./start.ts";

test("a group that never reached the standby does not win back the ranges that it gave away", async (t) => {
  const sites = await startTwoSites(t, { mode: "performance", hasArbiter: false, sizes: [1, 1], machines: [] });
  const { world, east, west } = sites;
  const client = sites.connect(east);
  for (const key of ["a", "z"]) await client.keyspace("orders").put(key, "1", { timeoutMs: 30_000 });
  const operator = new RangeOperator(client, { clock: client.process.clock, timeoutMs: 20_000 });
  const [order] = (await operator.split(ORDERS, `${ORDERS.from}m`)).orders;
  assert.deepEqual([order!.from, order!.to], [3, 4]);
  // A move waits for the standby, so only a standby that has begun anew can lack its source.
  const dropping = world.drop((packet) => packet.kind === "peer" && packet.group === 3 && packet.to === west[0]);
  await sites.rejoin(west[0]!);
  const hasTarget = () => west[0]!.replica(4)?.state().role === "non-voter";
  for (const endMs = world.nowMs + 90_000; !hasTarget(); await world.sleep(1_000)) assert.ok(world.nowMs < endMs);
  await world.sleep(1_000);
  losePrimary(sites);
  await world.sleep(500);
  dropping.end();
  await failOver(sites, { acceptsLoss: true });
  const orders = sites.connect(west).keyspace("orders");
  const read = async (key: string) => (await orders.get(key, { timeoutMs: 30_000 }))?.text;
  assert.deepEqual([await read("z"), await read("a")], ["1", undefined]);
  await orders.put("a", "2");
  assert.equal(await read("a"), "2");
});

test("the pause of locks lasts although the standby has heard a leader whose entries it lacks", async (t) => {
  const sites = await startTwoSites(t, { mode: "performance", hasArbiter: false, sizes: [1, 1], machines: [] });
  const { world, east, west } = sites;
  const dropping = world.drop((packet) => packet.kind === "peer" && packet.group === 1 && packet.to === west[0]);
  const client = sites.connect(east);
  for (let count = 0; count < 10; count++) await client.kv.put("lost", "");
  east[0]!.replica()!.stepDown();
  await world.sleep(10_000);
  await client.lock.acquire("held");
  losePrimary(sites);
  await world.sleep(500);
  dropping.end();
  await failOver(sites, { acceptsLoss: true, lockPauseMs: 5_000 });
  assert.equal(await sites.connect(west).lock.tryAcquire("held"), null);
});
