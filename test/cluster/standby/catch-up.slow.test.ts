import assert from "node:assert/strict";
import { test } from "node:test";
import { startTwoSites } from "./start.ts";

const RTT_MS = 150;
const WRITES = 200;
const PIECE_BYTES = 1_024;

for (const [what, limits] of [
  ["entries", { limits: { supplyBytesPerTurn: PIECE_BYTES } }],
  ["a snapshot", { limits: { checkpointEntries: WRITES / 4, heldEntriesMax: 0, chunkBytes: PIECE_BYTES } }],
] as const) {
  test(`a distant standby gets many pieces of ${what} in each round trip`, async (t) => {
    const options = { mode: "performance", hasArbiter: false, sizes: [1, 1], groups: 1, rttMs: RTT_MS } as const;
    const sites = await startTwoSites(t, { ...options, ...limits });
    const { world, east, west } = sites;
    const { kv } = sites.connect(east);
    west[0]!.kill();
    for (let key = 0; key < WRITES; key++) await kv.put(`key/${key}`, new Uint8Array(2 * PIECE_BYTES));
    await west[0]!.start();
    const startMs = world.nowMs;
    const { appliedTo } = east[0]!.replica()!.state();
    await world.until(() => west[0]!.replica()!.state().appliedTo >= appliedTo, 120_000);
    const roundTrips = (world.nowMs - startMs) / RTT_MS;
    assert.ok(roundTrips < WRITES / 6, `${roundTrips} round trips`);
    assert.equal(west[0]!.replica()!.status().counters["snapshots-installed"]! > 0, what === "a snapshot");
  });
}
