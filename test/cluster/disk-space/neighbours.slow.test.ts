/** How the account of a disk meets backups, reused segments and peers with larger disks. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { sampleRows } from "../../abridged.ts";
import { startCluster } from "../virtual-cluster.ts";

const SEGMENT_BYTES = 256 * 1024;
const VALUE = new Uint8Array(25_000);
/** In proportion to the defaults. */
const LIMITS = { recycledMax: 4, checkpointBytes: 4 * SEGMENT_BYTES, logBytesMax: 64 * SEGMENT_BYTES };

async function start(t, segments: readonly number[]) {
  const cluster = await startCluster(t, { nodes: segments.length, groups: 1, limits: LIMITS, limitMs: 600_000 });
  for (const { id, disk } of cluster.nodes) disk.memory.bytesMax = segments[id - 1]! * SEGMENT_BYTES;
  const [{ world }, node] = [cluster, cluster.nodes.at(-1)!];
  await world.sleep(1_500);
  /** Adds `count` values, or as many as fit. */
  async function put(store, count = Infinity): Promise<void> {
    for (let key = 0, refusals = 0; key < count && refusals < 6; key++) {
      const error = await store.put(`key ${key}`, VALUE).then(
        () => null,
        (thrown) => thrown,
      );
      if (error !== null) assert.equal(error.code, "DISK_FULL");
      refusals = error === null ? 0 : refusals + 1;
      await world.sleep(error === null ? 30 : 3_000);
    }
  }
  /** Resolves with the error if the node drops the snapshot. */
  async function backUpSlowly(group: number, ms: number): Promise<Error | undefined> {
    const replica = node.replica(group)!;
    const read = (slot, revision) =>
      new Promise((resolve, reject) =>
        replica.snapshot(slot, 0, revision, (error, part) => (error ? reject(error) : resolve(part))),
      );
    const { slot } = await read(0, replica.state().revision);
    for (const endMs = world.nowMs + ms; world.nowMs < endMs; await world.sleep(500)) {
      const { code, ...result } = await read(slot, 0).catch((error) => ({ code: error.code, error }));
      if (code === undefined) continue;
      assert.equal(code, "COMPACTED");
      return result.error;
    }
    return undefined;
  }
  const checkpointBytes = (): number => node.assembled.host!.status().data!.checkpointBytes;
  return { cluster, world, node, q: cluster.connect(), put, backUpSlowly, checkpointBytes };
}

test("a slow backup of a full disk succeeds, and costs no lock", async (t) => {
  const { q, put, backUpSlowly } = await start(t, [16]);
  const held = await q.lock.acquire("job");
  await put(q.kv);
  assert.equal(await backUpSlowly(1, 40_000), undefined);
  assert.equal(held.state, "held");
});

test("a backup gives way to overwrites that need its space, and succeeds with the space that its error asks for", async (t) => {
  const { world, node, q, put, backUpSlowly } = await start(t, [16]);
  await put(q.kv, 40);
  const backUpUnderLoad = async (): Promise<Error | undefined> => {
    const backup = backUpSlowly(1, 20_000);
    for (let count = 0; count < 120; count++) await q.kv.put(`key ${count % 40}`, VALUE);
    return backup;
  };
  assert.match((await backUpUnderLoad())!.message, /writes needed its disk space.*double the node's disk space/u);
  node.disk.memory.bytesMax *= 2;
  await world.sleep(1_500);
  assert.equal(await backUpUnderLoad(), undefined);
});

test("rows that were deleted during a backup leave a full disk afterwards", async (t) => {
  const { world, node, q, put, backUpSlowly } = await start(t, [30]);
  const files = q.keyspace("files");
  await put(files);
  const limit = Math.ceil(node.assembled.status().diskBytesToDelete / VALUE.length);
  const backup = backUpSlowly(2, 30_000);
  for (const count of [1, limit - 1]) {
    await world.sleep(8_000);
    await files.deleteRange({ prefix: "" }, { limit: count });
  }
  await q.close();
  await backup;
  await world.until(() => !node.isDiskFull, 90_000);
});

test("a full node does not rewrite rows of which none is deleted", async (t) => {
  const { world, q, put, checkpointBytes } = await start(t, [16]);
  await put(q.keyspace("files"));
  await world.sleep(20_000);
  const bytesBefore = checkpointBytes();
  await world.sleep(60_000);
  assert.ok(checkpointBytes() - bytesBefore < SEGMENT_BYTES);
});

test("segments that are kept for reuse are no reason for checkpoints", async (t) => {
  const { world, q, put, checkpointBytes } = await start(t, [24]);
  await put(q.kv, 64);
  await world.sleep(5_000);
  const bytesBefore = checkpointBytes();
  for (let count = 0; count < 10; count++, await world.sleep(200)) await q.kv.put("small", "1");
  assert.ok(checkpointBytes() - bytesBefore < 2 * 64 * VALUE.length);
});

for (const remedy of sampleRows(["space", "deletes"]))
  test(`a follower whose peers have outgrown its disk says so, and catches up after ${remedy}`, async (t) => {
    const { cluster, world, node, q, put } = await start(t, [60, 60, 10]);
    await node.stop();
    await put(q.kv, 120);
    await world.sleep(40_000);
    await node.start();
    await world.sleep(35_000);
    assert.ok(node.isDiskFull);
    if (remedy === "space") node.disk.memory.bytesMax += node.assembled.status().diskBytesToAdd;
    else {
      await q.kv.deleteRange({ prefix: "" });
      await q.kv.compact((await q.kv.put("last", "1")).revision);
    }
    const { appliedTo } = (await cluster.leader()).replica()!.state();
    await world.until(() => !node.isDiskFull && node.replica()!.state().appliedTo >= appliedTo, 90_000);
  });
