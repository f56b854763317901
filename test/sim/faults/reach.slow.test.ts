import assert from "node:assert/strict";
import { test } from "node:test";
import { configOf, type Fault, type FaultKind, type RunConfig, runOnce } from "@quorate/sim";

const wishes = { seconds: 5, nodes: 3, without: [], plant: "none" } as const;
const config: RunConfig = {
  ...configOf(1, wishes),
  kinds: [],
  spares: 0,
  quorum: "majority",
  lockClients: 0,
  storeClients: 0,
  segmentBytes: 16 * 1024,
  checkpointEntries: 1000,
  thinkMs: 100,
  tightLimits: true,
};

const faultOf = (kind: FaultKind, randomBits = 0, forMs = 2000): Fault => {
  return { kind, gapMs: 500, forMs, node: 0, peer: 1, randomBits };
};

/** For each fault of clients that a client port notices, the event that shows it. */
const REACHES: readonly (readonly [event: string, ...schedule: readonly Fault[]])[] = [
  ["client with too many calls refused", faultOf("client-burst", 99)],
  ["client with too many watches refused", faultOf("client-watches", 19)],
  ["invalid client data refused", faultOf("strangers", 0)],
];

for (const [event, ...schedule] of REACHES) {
  test(`a fault of a client reaches the production client port: ${event}`, async () => {
    const { violation, coverage } = await runOnce(config, 1, schedule);
    assert.equal(violation, null, violation?.witness);
    assert.ok(coverage[event]! > 0);
  });
}

test("a healed leader whose disk fills up hands over, and nothing else breaks", async () => {
  // In the run of this seed all nodes are healed, so that others can take over.
  const { violation, coverage } = await runOnce({ ...config, kinds: ["disk-full"], seconds: 2 }, 2, []);
  assert.equal(violation, null, violation?.witness);
  assert.equal(coverage["leader with a full disk handed over"], 1);
});

test("a disk that fills up while a snapshot arrives keeps the node from nothing once there is space", async () => {
  const isolated = faultOf("isolate", 0, 2500);
  const receiverIsFull = faultOf("disk-full", 32, 4000);
  // A socket would outlast the cut and deliver the missed entries, so the node would need no snapshot.
  const sizes = { checkpointEntries: 10, thinkMs: 20, chunkBytes: 256, calmSeconds: 3, wire: false };
  const { violation, coverage } = await runOnce({ ...config, ...sizes, seconds: 7 }, 1, [isolated, receiverIsFull]);
  assert.equal(violation, null, violation?.witness);
  assert.equal(coverage["disk full while a snapshot arrived"], 1);
});

test("while all disks are full, calls are refused, and afterwards all are answered", async () => {
  const allAreFull = { ...faultOf("disk-full", 49, 3000), gapMs: 1500 };
  const { violation, coverage } = await runOnce({ ...config, calmSeconds: 3 }, 1, [allAreFull]);
  assert.equal(violation, null, violation?.witness);
  assert.ok(coverage["call refused because disks were full"]! > 0);
});

test("clients, watches and locks go on after a wrong tokens file on all nodes", async () => {
  const denied = { ...faultOf("client-denied", 0, 2500), gapMs: 1500 };
  const load = { lockClients: 2, storeClients: 1, watchClients: 2, calmSeconds: 5 };
  // Nodes have a tokens file only in runs with this kind of fault.
  const { violation, coverage } = await runOnce({ ...config, ...load, kinds: ["client-denied"] }, 1, [denied]);
  assert.equal(violation, null, violation?.witness);
  assert.ok(coverage["call refused because of a wrong tokens file"]! > 0);
});

test("an old copy of a disk is put back in a run with several groups", async () => {
  const transfers = [1, 2, 3].map((group) => ({ ...faultOf("transfer", (group - 1) << 16), gapMs: 200, peer: 0 }));
  const schedule = [faultOf("old-copy"), ...transfers];
  const { violation, coverage } = await runOnce({ ...config, groups: 3, hasControllers: false }, 1, schedule);
  assert.equal(violation, null, violation?.witness);
  assert.equal(coverage["old copy of a disk put back"], 1);
});

test("a candidate that was cut off is removed, and returns to its group", async () => {
  const schedule = [{ ...faultOf("candidate-removed", 1 << 16, 500), gapMs: 1500 }];
  // In about half of the runs, the fault ends before the replica has deleted its data.
  let returned = 0;
  for (let seed = 1; seed <= 8 && returned === 0; seed++) {
    const { violation, coverage } = await runOnce({ ...config, groups: 2, seconds: 4 }, seed, schedule);
    assert.equal(violation, null, violation?.witness);
    returned = coverage["removed replica returned"] ?? 0;
  }
  assert.equal(returned, 1);
});

test("members that could not write any more are refused, or do no lasting harm", async () => {
  const schedule = [faultOf("members-mistake", 0, 500)];
  const { violation } = await runOnce({ ...config, kinds: ["members-mistake"], seconds: 8 }, 1, schedule);
  assert.equal(violation, null, violation?.witness);
});
