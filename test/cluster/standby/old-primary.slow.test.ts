import assert from "node:assert/strict";
import { test } from "node:test";
import { sampleRows } from "../../abridged.ts";
import { failOver, startTwoSites } from "./start.ts";

for (const mode of sampleRows(["availability", "performance"] as const)) {
  test(`in mode ${mode}, an old primary that reaches only the arbiter stops for good`, async (t) => {
    const sites = await startTwoSites(t, { mode, hasArbiter: true, sizes: [1, 1], groups: 1 });
    const { world, east, west } = sites;
    world.cut(east, west);
    await sites.connect(east).kv.put("alone", "", { timeoutMs: 20_000 });
    assert.equal((await failOver(sites, { acceptsLoss: true, isForced: true })).isOpen, true);
    await world.until(() => !east[0]!.isUp, 7_000);
    await assert.rejects(east[0]!.start(), { code: "SUPERSEDED" });
    await sites.connect(west).kv.put("new", "");
  });
}
