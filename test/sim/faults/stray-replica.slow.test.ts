import assert from "node:assert/strict";
import { test } from "node:test";
import { configOf, type RunConfig, runOnce } from "@quorate/sim";

test("a new disk that opened a group on the last heartbeat for the lost disk deletes the replica", async () => {
  const config: RunConfig = {
    ...configOf(1, { seconds: 15, nodes: 5, without: [], plant: "none" }),
    groups: 4,
    hasControllers: true,
    quorum: "majority",
    kinds: [],
    spares: 0,
    kvClients: 1,
    storeClients: 0,
    watchClients: 0,
    lockClients: 0,
    calmSeconds: 0,
  };
  const wipe = { kind: "wipe", gapMs: 2000, forMs: 500, node: 1, peer: 0, randomBits: 1 } as const;
  const { violation, coverage } = await runOnce(config, 1, [wipe]);
  assert.equal(violation, null, violation?.witness);
  assert.ok(coverage["removed replica deleted its data"]! > 0);
});
