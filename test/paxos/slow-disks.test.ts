import assert from "node:assert/strict";
import { test } from "node:test";
import { ENGINE_DEFAULTS } from "@quorate/paxos";
import { majorityOf } from "./nodes.ts";
import { Lab, labOf } from "./lab.ts";

const { electionTimeoutMs, diskStallMs } = ENGINE_DEFAULTS;
/** Maximum duration of a campaign: two syncs and an election timeout. */
const PATIENCE_MAX_MS = electionTimeoutMs + 2 * diskStallMs;
/** Duration of a sync on an overloaded network disk. */
const SLOWEST_SYNC_MS = 8 * diskStallMs;
const STEP_MS = 5;

/**
 * Returns the milliseconds until a leader is open. Each disk runs one sync at a time. A sync takes
 * `syncMs` and covers the writes that waited when it began.
 */
function openAtMs(nodes: number, syncMs: number, seed: number): number {
  const ids = Array.from({ length: nodes }, (_, index) => index + 1);
  const lab = new Lab(majorityOf(...ids), { config: { seed } });
  const syncs = new Map<number, { readonly writes: number; readonly endMs: number }>();
  while (!lab.nodes.some(({ openBallot }) => openBallot !== 0)) {
    if (lab.nowMs > 100 * PATIENCE_MAX_MS) return Infinity;
    lab.pass(STEP_MS);
    for (const node of lab.nodes) {
      const sync = syncs.get(node.id);
      if (sync !== undefined && sync.endMs <= lab.nowMs) {
        syncs.delete(node.id);
        for (let write = 0; write < sync.writes; write++) lab.sync(node, 1);
      }
      if (!syncs.has(node.id) && node.pending.length > 0)
        syncs.set(node.id, { writes: node.pending.length, endMs: lab.nowMs + syncMs });
    }
    lab.deliver(() => true);
  }
  return lab.nowMs;
}

for (const nodes of [3, 5]) {
  test(`${nodes} nodes have a leader, however slow their disks, as long as none is stalled`, () => {
    for (const syncMs of [electionTimeoutMs / 2, electionTimeoutMs, 0.95 * diskStallMs]) {
      for (let seed = 1; seed <= 4; seed++) {
        const openMs = openAtMs(nodes, syncMs, seed);
        assert.ok(openMs <= 8 * PATIENCE_MAX_MS, `syncs of ${syncMs} ms, seed ${seed}: open after ${openMs} ms`);
      }
    }
  });
}

test("a cluster has a leader even if each sync takes much longer than a disk may need at first", () => {
  for (let seed = 1; seed <= 4; seed++) {
    const openMs = openAtMs(3, SLOWEST_SYNC_MS, seed);
    assert.ok(openMs <= 12 * SLOWEST_SYNC_MS, `seed ${seed}: open after ${openMs} ms`);
  }
});

test("disks that sync within a tenth of an election timeout have a leader within 4 of them", () => {
  for (let seed = 1; seed <= 8; seed++) {
    const openMs = openAtMs(5, electionTimeoutMs / 10, seed);
    assert.ok(openMs <= 4 * electionTimeoutMs, `seed ${seed}: open after ${openMs} ms`);
  }
});

test("a node that has promised a ballot gives its candidate an election timeout to finish", () => {
  for (const lateMs of [0, electionTimeoutMs / 2, electionTimeoutMs]) {
    const lab = labOf(majorityOf(1, 2, 3));
    const findPrepare = () => lab.wire.find(({ message }) => message.kind === "prepare");
    while (findPrepare() === undefined) {
      lab.pass(STEP_MS);
      lab.deliver(({ message }) => message.kind !== "prepare");
    }
    const prepare = findPrepare()!;
    lab.pass(lateMs);
    lab.arrive(prepare);
    lab.wire = [];
    lab.pass(electionTimeoutMs - STEP_MS);
    assert.deepEqual(
      lab.wire.filter(({ from }) => from.node === prepare.to).map(({ message }) => message.kind),
      [],
    );
  }
});

test("a leader stays if its process is stalled again and again, although its disk cannot report meanwhile", () => {
  const lab = labOf(majorityOf(1, 2, 3));
  const leader = lab.elect();
  leader.syncs = false;
  lab.proposeOne(leader, "a");
  // After the first stall, the election timeout is longer than the others.
  for (const stallMs of [2 * diskStallMs, 1.2 * diskStallMs]) {
    lab.nowMs += stallMs;
    lab.turn(leader);
    assert.notEqual(leader.openBallot, 0);
  }
  leader.syncs = true;
  lab.run(electionTimeoutMs);
  assert.notEqual(leader.openBallot, 0);
});
