import assert from "node:assert/strict";
import { test } from "node:test";
import { counter } from "../../../sim/src/campaign/scenarios/standby/ledger.ts";
import { ANY_SIZES, assertNothingLost, failOver, losePrimary, startLoad, startTwoSites } from "./start.ts";

const RTT_MS = 80;
const WRITERS = 8;

test("a switchover delays no call by much more than three round trips, and fails none", async (t) => {
  const sites = await startTwoSites(t, {
    mode: "availability",
    sizes: ANY_SIZES,
    hasArbiter: true,
    groups: 4,
    rttMs: RTT_MS,
  });
  const { world, cluster } = sites;
  const client = cluster.connect();
  let durations: number[] = [];
  let isRunning = true;
  const writers = Array.from({ length: WRITERS }, async (_, writer) => {
    for (; isRunning; await world.sleep(20)) {
      const startedMs = world.nowMs;
      await (writer === 0 ? client.kv.put("key", "") : client.keyed(counter).at(`room ${writer}`).call(null));
      durations.push(world.nowMs - startedMs);
    }
  });
  await world.sleep(1_000);
  const usualMs = durations.sort((one, other) => one - other)[durations.length >> 1]!;
  durations = [];
  await sites.operate((operator) => operator.switchOver("west"));
  await world.sleep(1_500);
  isRunning = false;
  await Promise.all(writers);
  const pause = (Math.max(...durations) - usualMs) / RTT_MS;
  assert.ok(pause < 3.3, `${pause} round trips`);
});

for (const sequel of ["the old leader sends the change again", "the old site dies, and a failover loses nothing"]) {
  test(`if the last heartbeat of a switchover is lost, ${sequel}`, async (t) => {
    const sites = await startTwoSites(t, { mode: "protection", hasArbiter: true, groups: 1, leaseMs: 500 });
    const { world, east, west } = sites;
    const ledger = await startLoad(sites);
    const lost = world.drop(
      (packet) =>
        packet.kind === "peer" &&
        ["heartbeat", "resign", "learn", "pre-vote"].includes(packet.message.kind) &&
        east.some(
          (node) => node === packet.from && node.isUp && node.replica(packet.group)?.state().role === "non-voter",
        ),
    );
    const switching = sites.operate((operator) => operator.switchOver("west"));
    // It cannot finish if the old site dies.
    switching.catch(() => undefined);
    await world.until(() =>
      lost.packets.some(
        (packet) => packet.kind === "peer" && packet.message.kind === "resign" && packet.to === west[2],
      ),
    );
    assert.ok(west.every((node) => node.replica(2)!.state().role === "non-voter"));
    if (sequel.includes("dies")) {
      losePrimary(sites);
      await world.sleep(500);
      assert.deepEqual((await failOver(sites)).losses, []);
    } else {
      lost.end();
      await switching;
    }
    await assertNothingLost(sites, ledger);
  });
}
