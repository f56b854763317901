import assert from "node:assert/strict";
import { test } from "node:test";
import { configOf, FAULT_KINDS, runOnce } from "@quorate/sim";
import { sampleRows } from "../../abridged.ts";

const light = {
  ...configOf(1, { seconds: 3, nodes: 3, without: [], plant: "none" }),
  kinds: [],
  spares: 1,
  kvClients: 2,
  lockClients: 2,
  thinkMs: 200,
  electionTimeoutMs: 150,
  seconds: 2,
};

for (const [index, kind] of sampleRows([...FAULT_KINDS.entries()], 18)) {
  test(`the cluster heals after the fault ${kind} alone`, async () => {
    const faults = [0, 1, 0].map((node) => ({
      kind,
      gapMs: 450,
      forMs: 400,
      node,
      peer: node + 1,
      randomBits: 77_777 * (node + 1),
    }));
    const { violation } = await runOnce(light, 20 + index, faults);
    assert.equal(violation, null, violation?.witness);
  });
}
