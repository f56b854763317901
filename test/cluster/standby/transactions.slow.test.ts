import assert from "node:assert/strict";
import { test } from "node:test";
import { groupOf, initialGroupMap } from "@quorate/ranges";
import { counter } from "../../../sim/src/campaign/scenarios/standby/ledger.ts";
import { failOver, losePrimary, startTwoSites } from "./start.ts";

const NAMES = Array.from({ length: 20 }, (_, index) => `k${index}`);
const KEYS = [2, 3].map((group) => NAMES.find((key) => groupOf(initialGroupMap(1, 2, []), "", key) === group)!);

for (const [role, lagging] of [
  ["coordinator", 2],
  ["participant", 3],
] as const) {
  test(`a failover with a loss halves no transaction whose ${role} lags`, async (t) => {
    const sites = await startTwoSites(t, { mode: "performance", hasArbiter: false, sizes: [3, 1], rttMs: 80 });
    const { world, west } = sites;
    const client = sites.connect(sites.east);
    const [one, other] = KEYS.map((key) => client.keyed(counter).at(key));
    const commit = () => client.atomic().call(one!, null).call(other!, null).commit({ timeoutMs: 10_000 });
    await commit();
    await world.sleep(1_500);
    const startMs = world.nowMs;
    await commit();
    assert.ok(world.nowMs - startMs < 300, `${world.nowMs - startMs} ms`);
    await world.sleep(1_500);

    const dropping = world.drop(
      (packet) => packet.kind === "peer" && packet.group === lagging && packet.to === west[0],
    );
    void commit().catch(() => undefined);
    await world.sleep(400);
    client.process.end();
    losePrimary(sites);
    await world.sleep(500);
    dropping.end();
    await failOver(sites, { acceptsLoss: true });
    const reader = sites.connect(west).keyed(counter);
    assert.deepEqual(await Promise.all(KEYS.map((key) => reader.at(key).read(null, { timeoutMs: 30_000 }))), [2, 2]);
  });
}
