/** Budgets, the used share, the remedies in the status, and the space that is regained without an operator. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { adviseOnFullDisk } from "@quorate/client";
import { releaseTest } from "../abridged.ts";
import { startCluster, type VirtualNode } from "./virtual-cluster.ts";

const SEGMENT_BYTES = 256 * 1024;
const VALUE = new Uint8Array(25_000);
/** In proportion to the defaults. */
const LIMITS = { recycledMax: 4, checkpointBytes: 4 * SEGMENT_BYTES, logBytesMax: 64 * SEGMENT_BYTES };

async function start(t, segments: readonly number[], options = {}) {
  const cluster = await startCluster(t, {
    nodes: segments.length,
    groups: 1,
    limits: LIMITS,
    limitMs: 900_000,
    ...options,
  });
  for (const { id, disk } of cluster.nodes) disk.memory.bytesMax = segments[id - 1]! * SEGMENT_BYTES;
  const { world } = cluster;
  await world.sleep(1_500);
  /** Writes until the disk stays full, and returns how many writes have succeeded. */
  async function fill(write: (number: number) => Promise<unknown>): Promise<number> {
    let count = 0;
    for (let refusals = 0; refusals < 3; await world.sleep(refusals === 0 ? 30 : 3_000)) {
      try {
        await write(count);
        [count, refusals] = [count + 1, 0];
      } catch (error) {
        assert.equal(error.code, "DISK_FULL");
        refusals++;
      }
    }
    return count;
  }
  return { cluster, world, node: cluster.nodes.at(-1)!, q: cluster.connect({ onWarning() {} }), fill };
}

const statusOf = (node: VirtualNode) => node.assembled.status();

/** A store that keeps its last `count` commands. */
function createRing(count: number) {
  let state = { position: "", values: [] as string[] };
  return {
    open: () => state.position,
    apply(entries) {
      state = {
        position: entries.at(-1).position,
        values: [...state.values, ...entries.map(({ value }) => value)].slice(-count),
      };
    },
    save: () => JSON.stringify(state),
    load: async (stream) => {
      const chunks: Uint8Array[] = [];
      for await (const chunk of stream) chunks.push(chunk);
      state = JSON.parse(Buffer.concat(chunks).toString());
    },
    values: () => state.values,
  };
}

test("a node with a budget holds as much as on a disk of that size, and stays within it", async (t) => {
  const diskBudgetBytes = 16 * SEGMENT_BYTES;
  const [small, budgeted] = [await start(t, [16]), await start(t, [200], { diskBudgetBytes })];
  const expected = await small.fill((key) => small.q.keyspace("files").put(`${key}`, VALUE));
  let bytesMax = 0;
  const count = await budgeted.fill(async (key) => {
    await budgeted.q.keyspace("files").put(`${key}`, VALUE);
    budgeted.node.disk.memory.measureFree((free) => (bytesMax = Math.max(bytesMax, 200 * SEGMENT_BYTES - free)));
  });
  assert.ok(Math.abs(count - expected) <= 2, `${count} values instead of ${expected}`);
  assert.ok(bytesMax > 0 && bytesMax <= diskBudgetBytes, `its files have taken ${bytesMax} bytes`);
});

for (const [segments, lacksSpace] of [
  [200, false],
  [17, true],
] as const)
  test(`writes resume with the budget${lacksSpace ? " and the space" : ""} that the status asks for`, async (t) => {
    let diskBudgetBytes = 16 * SEGMENT_BYTES;
    const { world, node, q, fill } = await start(t, [segments], { perNode: () => ({ diskBudgetBytes }) });
    const replica = await q.replicate("ring", createRing(Infinity));
    await fill(() => replica.call("x".repeat(25_000)));
    const status = statusOf(node);
    assert.equal(status.diskRemedy, "raise-budget");
    assert.equal(status.diskBudgetBytes, diskBudgetBytes);
    assert.equal(status.diskBytesToAdd > 0, lacksSpace);
    assert.match(adviseOnFullDisk(status), /restart it with a disk budget of at least \d+ KiB/u);
    await node.stop();
    diskBudgetBytes = status.diskBudgetBytesNeeded;
    node.disk.memory.bytesMax += status.diskBytesToAdd;
    await node.start();
    await world.sleep(2_000);
    await replica.call("more");
  });

test("the used share passes 80 % well before the first refusal, and the status advises deletes that work", async (t) => {
  const { world, node, q, fill } = await start(t, [24]);
  await q.log("plain").append(1);
  assert.ok(statusOf(node).diskUsedPercent < 5);
  const percents: number[] = [];
  const count = await fill(async (key) => {
    await q.kv.put(`${key}`, VALUE);
    percents.push(statusOf(node).diskUsedPercent);
  });
  assert.ok(percents[Math.floor(0.5 * count)]! < 80 && percents[Math.floor(0.9 * count)]! > 80, percents.join());
  const { diskUsedPercent, diskRemedy, diskBytesToDelete } = statusOf(node);
  assert.equal(diskUsedPercent, 100);
  assert.equal(diskRemedy, "delete");
  await q.kv.deleteRange({ prefix: "" }, { limit: Math.ceil(diskBytesToDelete / VALUE.length) });
  await world.until(() => !node.isDiskFull, 60_000);
});

test("a full node finds its remedy without creating keyed groups", async (t) => {
  const { node, q, fill } = await start(t, [8], { groups: undefined });
  await fill((key) => q.kv.put(`${key}`, VALUE));
  assert.equal(statusOf(node).diskRemedy, "delete");
  assert.deepEqual(node.assembled.host!.status().groups, [1]);
});

releaseTest("a small store writes many times the size of the disk, and a new replica can join", async (t) => {
  const { world, q } = await start(t, [16]);
  const [store, other, late] = [createRing(5), createRing(5), createRing(5)];
  const replica = await q.replicate("ring", store);
  await q.replicate("ring", other);
  for (let count = 0; count < 300; count++, await world.sleep(50)) await replica.call(`${count}`.padEnd(20_000));
  await (await q.replicate("ring", late)).barrier();
  assert.deepEqual(late.values(), store.values());
});

test("fast writers wait for a slow snapshot instead of filling the disk", async (t) => {
  const { world, q } = await start(t, [16]);
  const store = createRing(1);
  async function* saveSlowly() {
    // Only after this much does `apply` resume.
    yield store.save().padEnd(SEGMENT_BYTES + 1);
    await world.sleep(5_000);
  }
  const replica = await q.replicate("ring", { ...store, save: saveSlowly });
  for (let count = 0; count < 100; count++, await world.sleep(30)) await replica.call("x".repeat(25_000));
});

test("an idle store gives up its log once other data needs the space", async (t) => {
  const { world, q } = await start(t, [60]);
  const replica = await q.replicate("ring", createRing(1));
  for (let count = 0; count < 40; count++) await replica.call("x".repeat(25_000));
  await world.sleep(70_000);
  const readFirst = async () => (await q.log("ring").read({ limit: 1 }))[0].index;
  assert.equal(await readFirst(), 1, "there is no shortage yet");
  for (let key = 0; key < 165; key++, await world.sleep(30)) await q.keyspace("files").put(`${key}`, VALUE);
  await world.sleep(70_000);
  assert.equal(await readFirst(), 40);
});

releaseTest("a follower whose peers have outgrown its disk catches up once all keys are deleted", async (t) => {
  const { cluster, world, node, q } = await start(t, [240, 240, 16]);
  for (let key = 0; key < 170; key++, await world.sleep(100)) await q.kv.put(`${key}`, VALUE);
  await world.sleep(10_000);
  assert.ok(node.isDiskFull);
  await q.kv.deleteRange({ prefix: "" });
  const { appliedTo } = (await cluster.leader()).replica()!.state();
  await world.until(() => !node.isDiskFull && node.replica()!.state().appliedTo >= appliedTo, 90_000);
});
