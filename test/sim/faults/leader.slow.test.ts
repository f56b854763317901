import assert from "node:assert/strict";
import { test } from "node:test";
import { configOf, type Fault, type RunConfig, runOnce } from "@quorate/sim";

const wishes = { seconds: 5, nodes: 3, without: [], plant: "none" } as const;
const config: RunConfig = {
  ...configOf(1, wishes),
  kinds: [],
  quorum: "majority",
  electionTimeoutMs: 90,
  kvClients: 3,
  storeClients: 0,
  lockClients: 0,
  thinkMs: 50,
  // The fault `leader-outrun` needs messages that no socket would deliver.
  wire: false,
};

test("in a storm leaders follow each other in one slot, and whoever comes next is promised votes for several values of it", async () => {
  const storm: Fault = { kind: "leader-storm", gapMs: 1000, forMs: 2500, node: 0, peer: 0, randomBits: 5 };
  let leaders = 0;
  let values = 0;
  for (let seed = 1; seed <= 5 && (leaders === 0 || values === 0); seed++) {
    const { violation, coverage } = await runOnce(config, seed, [storm]);
    assert.equal(violation, null, violation?.witness);
    leaders += coverage["three leaders in one slot"]!;
    values += coverage["promises of two values for one slot"]!;
  }
  assert.ok(leaders > 0 && values > 0, `${leaders} slots with three leaders, ${values} promises of two values`);
});

test("a leader that is outrun is given a snapshot while it is open, and breaks nothing", async () => {
  const outrun: Fault = { kind: "leader-outrun", gapMs: 1500, forMs: 900, node: 0, peer: 0, randomBits: 0 };
  const kinds = ["leader-outrun"] as const;
  const sizes = { checkpointEntries: 10, leaseMs: 0, snapshotBytesPerSecond: 1024 * 1024, chunkBytes: 4096 };
  let installed = 0;
  for (let seed = 1; seed <= 5 && installed === 0; seed++) {
    const run = await runOnce({ ...config, ...sizes, kinds, electionTimeoutMs: 300 }, seed, [outrun, outrun, outrun]);
    assert.equal(run.violation, null, run.violation?.witness);
    installed += run.coverage["snapshot installed into an open leader"]!;
  }
  assert.ok(installed > 0, "no snapshot was installed into an open leader");
});

test("each duel ends with promises of two values for one slot, also while old frames are repeated", async () => {
  const duel: Fault = { kind: "leader-duel", gapMs: 600, forMs: 0, node: 0, peer: 0, randomBits: 0 };
  const repeat: Fault = { ...duel, kind: "old-frames", gapMs: 30, randomBits: 1 };
  const schedule = [duel, repeat, { ...duel, randomBits: 1 }, repeat];
  const sizes = { kinds: ["old-frames"], groups: 1, thinkMs: 20, seconds: 2 } as const;
  const { violation, coverage } = await runOnce({ ...config, ...sizes }, 1, schedule);
  assert.equal(violation, null, violation?.witness);
  assert.equal(coverage["promises of two values for one slot"], 2);
});
