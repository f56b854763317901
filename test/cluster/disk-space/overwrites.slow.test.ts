/** Overwrites outrun the checkpoints of a disk on which the data fits (rule 65). */
import assert from "node:assert/strict";
import { test } from "node:test";
import { adviseOnFullDisk } from "@quorate/client";
import { sampleRows } from "../../abridged.ts";
import { startCluster } from "../virtual-cluster.ts";

const SEGMENT_BYTES = 256 * 1024;
const VALUE = new Uint8Array(25_000);
const KEYS = 40;
const WRITERS = 4;

/** The factors are those of the manual. Its 80 MiB for the log are five segments. */
for (const { kind, factor } of sampleRows([
  { kind: "kv", factor: 2.2 },
  { kind: "keyspace", factor: 1.6 + 1.5 },
]))
  test(`on a slow disk of the planned size, overwrites in a ${kind} wait, and none fails`, async (t) => {
    const cluster = await startCluster(t, { nodes: 1, groups: 1, limitMs: 600_000 });
    for (const { disk } of cluster.nodes) {
      disk.memory.bytesMax = Math.ceil(factor * KEYS * VALUE.length) + 5 * SEGMENT_BYTES;
      disk.slowDown(0.2);
    }
    await cluster.world.sleep(1_500);
    const q = cluster.connect();
    const store = kind === "kv" ? q.kv : q.keyspace("files");
    const codes: string[] = [];
    async function overwrite(writer: number): Promise<void> {
      for (let count = writer; count < 4 * KEYS; count += WRITERS)
        await store.put(`key ${count % KEYS}`, VALUE).catch(({ code }) => codes.push(`${count}: ${code}`));
    }
    await Promise.all(Array.from({ length: WRITERS }, (_, writer) => overwrite(writer)));
    assert.deepEqual(codes, []);
  });

test("overwrites on three disks of the planned size change no leader, and no follower loads a snapshot", async (t) => {
  const cluster = await startCluster(t, { nodes: 3, groups: 0, limitMs: 600_000 });
  const { nodes, world } = cluster;
  for (const { id, disk } of nodes) {
    disk.memory.bytesMax = Math.ceil(2.2 * KEYS * VALUE.length) + 6 * SEGMENT_BYTES;
    disk.limitWrites(3_000 + 1_000 * id, "snapshot/");
  }
  await world.sleep(1_500);
  const [q, leader] = [cluster.connect(), await cluster.leader()];
  const ballot = leader.openBallotIn(1);
  const waits = new Set<string>();
  async function overwrite(writer: number): Promise<void> {
    for (let count = writer; count < 5 * KEYS; count += WRITERS) {
      await q.kv.put(`key ${count % KEYS}`, VALUE);
      for (const report of nodes.map(({ assembled }) => assembled.status()))
        if (report.diskFull === 1) waits.add(adviseOnFullDisk(report).split(".")[0]!);
    }
  }
  await Promise.all(Array.from({ length: WRITERS }, (_, writer) => overwrite(writer)));
  assert.ok(waits.has("it waits for a checkpoint of group 1"), [...waits].join());
  assert.equal(leader.openBallotIn(1), ballot);
  for (const node of nodes) assert.equal(node.replica()!.status().counters["snapshots-installed"] ?? 0, 0);
});

for (const { what, bytesPerMs, writers } of [
  { what: "is too slow to end its shortage in time", bytesPerMs: 20, writers: 1 },
  { what: "has one shortage after the other", bytesPerMs: 1_100, writers: WRITERS },
])
  test(`a leader whose small disk ${what} lets its peers serve the writes`, async (t) => {
    const cluster = await startCluster(t, { nodes: 3, groups: 0, limitMs: 600_000 });
    const [q, leader] = [cluster.connect(), await cluster.leader()];
    leader.disk.memory.bytesMax = Math.ceil(2.2 * KEYS * VALUE.length) + 6 * SEGMENT_BYTES;
    leader.disk.limitWrites(bytesPerMs, "snapshot/");
    await cluster.world.sleep(1_500);
    async function overwrite(writer: number): Promise<void> {
      for (let count = writer; count < 3 * KEYS; count += writers) await q.kv.put(`key ${count % KEYS}`, VALUE);
    }
    await Promise.all(Array.from({ length: writers }, (_, writer) => overwrite(writer)));
    assert.notEqual(await cluster.leader(), leader);
  });
