/** What goes on within the margin of full disks and full memory, and where it ends. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { operation } from "@quorate/kv";
import { sampleRows } from "../../abridged.ts";
import { jobQueue } from "../../../packages/sdk/src/recipes/job-queue.ts";
import { oncePer } from "../../../packages/sdk/src/recipes/once-per.ts";
import { hostLimitsOf } from "../../../sim/src/world/node-options.ts";
import { startCluster } from "../virtual-cluster.ts";
import { assertRewritable, isAccepted, KIB } from "./application.ts";

const TEXT = "x".repeat(2 * KIB);
const JOBS = 40;

/** Starts nodes with jobs and a file. `fill` then leaves them no space for more data. */
async function start(t, resource: "disk" | "memory", nodes: number = 1) {
  const memory = { isFull: false, shortage: "none" as "none" | "severe" };
  const hostLimits = { ...hostLimitsOf({}), isMemoryFull: () => memory.isFull, memoryShortage: () => memory.shortage };
  const cluster = await startCluster(t, { nodes, groups: 3, limitMs: 120_000, hostLimits });
  for (const { disk } of cluster.nodes) disk.memory.bytesMax = 1_600 * KIB;
  const warnings: string[] = [];
  const [{ world }, q] = [cluster, cluster.connect({ onWarning: (message) => warnings.push(message) })];
  const queue = jobQueue<string>(q, "mails");
  for (let count = 0; count < JOBS; count++) await queue.add("", count % 2 === 0 ? {} : { key: `${count}` });
  await q.keyspace("files").put("old", "1");
  memory.isFull = resource === "memory";
  for (let key = 0, refusals = 0; refusals < 3; key++) {
    refusals = (await isAccepted(q.kv.put(`ballast/${key}`, TEXT))) ? 0 : refusals + 1;
    if (refusals > 0) await world.sleep(3_000);
  }
  const stop = new AbortController();
  t.after(() => stop.abort());
  return { cluster, world, q, queue, memory, warnings, signal: stop.signal };
}

for (const resource of ["disk", "memory"] as const) {
  test(`on full ${resource}, locks, records of runs, idempotent deletes and jobs go on, but data is refused`, async (t) => {
    const { world, q, queue, signal } = await start(t, resource);
    await (await q.lock.acquire("report")).release();
    const run = (): Promise<boolean> => oncePer(q, "cleaner", 60_000, () => undefined);
    assert.deepEqual([await run(), await run()], [true, false]);
    const files = q.keyspace("files");
    await q.transact((tx) => tx.in(files).delete("old"), { idempotencyKey: "delete", request: "old" });
    assert.equal(await files.get("old"), null);
    assert.equal(
      await isAccepted(q.transact((tx) => tx.in(files).put("new", "1"), { idempotencyKey: "put", request: "new" })),
      false,
    );
    assert.equal(await isAccepted(queue.add("", { delayMs: 1_000 })), false);
    assert.equal(await isAccepted(q.kv.put("quorate/runs/large", TEXT.repeat(5))), false);

    const failures: string[] = [];
    const handle = ({ id, attempt }) => {
      if (id === 1 || (id === 2 && attempt === 1)) throw new Error("no paper");
      return [operation.increment("sent")];
    };
    void queue.work(handle, { signal, attemptsMax: 2, onFailed: ({ message }) => failures.push(message) });
    const listJobs = () => q.kv.range({ prefix: "quorate/queues/mails/jobs/" });
    await world.until(async () => (await listJobs()).entries.length === 0, 60_000);
    assert.equal((await q.kv.get("sent"))?.text, String(JOBS - 1));
    assert.deepEqual(failures, ["no paper", "no paper", "no paper"]);
  });

  test(`on full ${resource}, jobs that add data wait instead of using up their attempts`, async (t) => {
    const { world, q, queue, memory, warnings, signal } = await start(t, resource);
    let [failures, successes] = [0, 0];
    const handle = ({ id }) =>
      q.kv.put(`mail/${id}`, "sent").then(() => {
        successes++;
      });
    void queue.work(handle, { signal, concurrency: 2, onFailed: () => failures++ });
    await world.sleep(20_000);
    assert.deepEqual({ failures, successes }, { failures: 2, successes: 0 });
    assert.equal(warnings.filter((text) => text.includes("waits until the cluster has space")).length, 1);
    memory.isFull = false;
    await q.kv.deleteRange({ prefix: "ballast/" });
    await world.until(() => successes === JOBS, 60_000);
  });
}

test("the first keyspace of a cluster with full disks can be read, and refuses data", async (t) => {
  const cluster = await startCluster(t, { nodes: 3, machines: [], limitMs: 120_000 });
  for (const { disk } of cluster.nodes) disk.memory.bytesMax = 1_600 * KIB;
  const q = cluster.connect();
  for (let key = 0; await isAccepted(q.kv.put(`ballast/${key}`, TEXT.repeat(4))); key++);
  assert.equal(cluster.node(1).replicas.length, 1, "there are no keyed groups yet");
  assert.equal(await q.keyspace("files").get("absent"), null);
  await assert.rejects(q.keyspace("files").put("new", TEXT.repeat(20)), { code: "DISK_FULL" });
});

test("beyond the margin of memory, records are refused, and locks go on", async (t) => {
  const { q, memory } = await start(t, "memory");
  memory.shortage = "severe";
  await assert.rejects(q.kv.put("quorate/runs/cleaner", "{}"), { code: "MEMORY_FULL" });
  await q.lock.acquire("report");
});

test("records that use up their part of the margin cost no lock", async (t) => {
  const { world, q } = await start(t, "disk", 3);
  const held = await q.lock.acquire("leader");
  for (let count = 0, refusals = 0; refusals < 20; count++) {
    refusals = (await isAccepted(q.kv.put(`quorate/runs/${count}`, "x".repeat(200)))) ? 0 : refusals + 1;
    await world.sleep(refusals === 0 ? 20 : 1_500);
  }
  assert.equal(held.state, "held");
  await q.lock.acquire("another");
});

for (const nodes of sampleRows([1, 3]))
  test(`a flood of coordination ends at the margin of ${nodes} disks, and deletes still lead out`, async (t) => {
    const { cluster, world, q } = await start(t, "disk", nodes);
    let count = 0;
    const record = (): Promise<boolean> => isAccepted(q.kv.put(`quorate/runs/${count++}`, "x".repeat(200)));
    for (let refusals = 0; refusals < 3;) {
      refusals = (await Promise.all(Array.from({ length: 500 }, record))).includes(true) ? 0 : refusals + 1;
      await world.sleep(3_000);
      cluster.nodes.forEach(assertRewritable);
    }
    assert.ok(count > 3 * 500, "the margin has taken some");
    for (const node of cluster.nodes) assert.notEqual(node.assembled.status().diskBytesToDelete, undefined);
    await q.kv.deleteRange({ prefix: "ballast/" });
    await world.until(() => isAccepted(q.kv.put("new", "1")), 60_000);
  });
