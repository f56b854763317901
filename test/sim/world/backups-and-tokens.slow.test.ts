import assert from "node:assert/strict";
import { test } from "node:test";
import { configOf, type Fault, type RunConfig, runOnce } from "@quorate/sim";

const SMALL: RunConfig = {
  ...configOf(1, { seconds: 2, nodes: 3, without: [], plant: "none" }),
  spares: 0,
  groups: 2,
  quorum: "majority",
  kinds: [],
  kvClients: 1,
  readClients: 0,
  storeClients: 0,
  lockClients: 0,
  watchClients: 1,
  keyedClients: 1,
  backupClients: 0,
  thinkMs: 50,
  valueBytes: 0,
};

test("a cluster whose nodes talk over sockets is saved, and a new one starts from the backup", async () => {
  const { violation, coverage } = await runOnce({ ...SMALL, wire: true, backupClients: 1 }, 1, []);
  assert.equal(violation, null, violation?.witness);
  assert.ok(coverage["backup saved after healing"]! > 0);
});

test("nodes refuse clients while their tokens are missing, and serve them again afterwards", async () => {
  const denied: Fault = { kind: "client-denied", gapMs: 800, forMs: 800, node: 0, peer: 0, randomBits: 0 };
  const { violation, coverage } = await runOnce({ ...SMALL, kinds: ["client-denied"] }, 1, [denied]);
  assert.equal(violation, null, violation?.witness);
  assert.ok(coverage["call refused because of a wrong tokens file"]! > 0);
});
