import assert from "node:assert/strict";
import { test } from "node:test";
import { keyed } from "@quorate/keyed";
import { fromReducer } from "@quorate/machine";
import { AvailabilityMeter, countGroups, ninesOf } from "../../../../packages/cli/src/tools/bench/availability.ts";
import { startCluster } from "../../../cluster/virtual-cluster.ts";

const values = keyed(fromReducer({ name: "values", version: 1, initial: 0, apply: (_, next: number) => [next, null] }));

test("the meter counts the calls of an outage, also if it hits only one group, and ignores a quick election", async (t) => {
  const cluster = await startCluster(t, { machines: [values], groups: 3 });
  const { world } = cluster;
  const quorate = cluster.connect();
  await quorate.keyed(values).at("key").call(1);
  const groups = await countGroups(quorate, { timeoutMs: 1_000 });
  const meter = new AvailabilityMeter({ quorate, clock: quorate.process.clock, groups });
  await world.sleep(1_000);
  await (await cluster.leader()).restart();
  await world.sleep(2_000);

  const lostMs = world.nowMs;
  const dropped = world.drop((packet) => packet.kind === "peer" && packet.group === 3);
  await world.sleep(5_000);
  dropped.end();
  await world.sleep(4_000);
  for (const node of cluster.nodes) node.kill();
  await world.sleep(12_000);
  await Promise.all(cluster.nodes.map((node) => node.start()));
  await world.sleep(4_000);
  const measuredMs = world.nowMs - lostMs + 3_000;

  const { calls, down, skipped, outages } = await meter.stop();
  assert.ok(Math.abs(calls - measuredMs / 100) < 5, `${calls} calls in ${measuredMs} ms`);
  assert.deepEqual([skipped, outages.map((outage) => outage.groups)], [0, [[3], [1, 2, 3, 4]]]);
  const [partial, total] = outages;
  assert.ok(partial!.durationMs > 3_000 && partial!.durationMs < 6_000, `${partial!.durationMs} ms`);
  assert.ok(total!.durationMs >= 11_000 && total!.durationMs < 14_000, `${total!.durationMs} ms`);
  assert.deepEqual([partial!.error, total!.error === "", down], ["", false, partial!.calls + total!.calls]);
});

test("the meter does not blame the cluster for a pause of its own process", async (t) => {
  const cluster = await startCluster(t);
  const quorate = cluster.connect();
  const meter = new AvailabilityMeter({ quorate, clock: quorate.process.clock, groups: 1 });
  await cluster.world.sleep(550);
  quorate.process.stop();
  await cluster.world.sleep(3_000);
  quorate.process.resume();
  await cluster.world.sleep(500);
  const { down, skipped } = await meter.stop();
  assert.deepEqual([down, skipped], [0, 29]);
});

test("nines are never rounded up", () => {
  assert.deepEqual([1, 0.1, 0.001, 0.0011, 1e-5].map(ninesOf), [0, 1, 3, 2.9, 5]);
});
