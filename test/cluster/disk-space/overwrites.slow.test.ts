/** Overwrites outrun the checkpoints of a disk on which the data fits (rule 65). */
import assert from "node:assert/strict";
import { test } from "node:test";
import { startCluster } from "../virtual-cluster.ts";

const SEGMENT_BYTES = 256 * 1024;
const VALUE = new Uint8Array(25_000);
const KEYS = 40;
const WRITERS = 4;

/** The factors are those of the manual. Its 80 MiB for the log are five segments. */
for (const { kind, factor } of [
  { kind: "kv", factor: 2.2 },
  { kind: "keyspace", factor: 1.6 + 1.5 },
])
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
