import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { adviseOnFullDisk } from "@quorate/client";
import { callEffects, freezeGroups, listEffects } from "@quorate/cluster";
import { inboxes, sales } from "./rooms/shop.ts";
import { blobs, keysIn } from "./transactions/accounts.ts";
import { startCluster, type VirtualCluster } from "./virtual-cluster.ts";

const SEGMENT_BYTES = 256 * 1024;
const TEXT = "x".repeat(20_000);

const codeOf = (call: Promise<unknown>): Promise<string> =>
  call.then(
    () => "",
    (error) => error.code,
  );

async function start(t: TestContext) {
  const cluster = await startCluster(t, {
    machines: [blobs, sales, inboxes],
    groups: 3,
    limitMs: 600_000,
  });
  const q = cluster.connect();
  await q.kv.put("key", "1");
  const rooms = [2, 3, 4].map((group) => q.keyed(blobs).at(keysIn(group)[0]!));
  for (const room of rooms) await room.call("1");
  return { cluster, world: cluster.world, q, rooms };
}

/** Leaves each disk `freeBytes`, and adds rooms to `group` until the refusals last. */
async function fill(cluster: VirtualCluster, group: number = 2, freeBytes = (_node: number) => 0): Promise<void> {
  for (const { id, disk } of cluster.nodes) disk.fill({ freeBytes: freeBytes(id), copiesOnWrite: false });
  const writer = cluster.connect();
  const keys = keysIn(group, 200);
  for (let refusals = 0; refusals < 2;) {
    // An unfinished backup pins files for a minute, and writes wait for that space.
    const code = await codeOf(writer.keyed(blobs).at(keys.pop()!).call(TEXT, { timeoutMs: 120_000 }));
    assert.match(code, /^(DISK_FULL)?$/u);
    refusals = code === "" ? 0 : refusals + 1;
    if (refusals > 0) await cluster.world.sleep(1_000);
  }
  await writer.close();
}

const slotsOf = (cluster: VirtualCluster): number[] =>
  [1, 2, 3, 4].map((group) => cluster.node(1).replica(group)!.state().appliedTo);

test("a client whose session has expired on full disks is refused at once, and can still delete", async (t) => {
  const { cluster, world } = await start(t);
  const { kv } = cluster.connect({ sessionTtlMs: 2_000 });
  await kv.put("own", "1");
  await fill(cluster);
  await world.sleep(3_000);
  const [slot] = slotsOf(cluster);
  const beganMs = world.nowMs;
  assert.equal(await codeOf(kv.put("own", "2")), "DISK_FULL");
  assert.ok(world.nowMs - beganMs < 1_000, "it does not wait for its deadline");
  assert.equal(slotsOf(cluster)[0], slot, "refused writes take no space");
  await kv.delete("own");
  assert.equal(await kv.get("own"), null);
});

test("refused transactions leave the rest of the log to deletes", async (t) => {
  const { cluster, q, rooms } = await start(t);
  await fill(cluster);
  for (let count = 0; count < 20; count++)
    await assert.rejects(q.atomic().call(rooms[0]!, TEXT).call(rooms[1]!, "1").commit(), {
      code: "DISK_FULL",
      outcome: "not-applied",
    });
  await cluster.connect().kv.delete("key");
});

test("on full disks, groups can be frozen for a backup, and effects can be dropped", async (t) => {
  const { cluster, world, q } = await start(t);
  const inbox = q.keyed(inboxes).at(keysIn(3)[0]!);
  await inbox.call("shut");
  await q
    .keyed(sales)
    .at(keysIn(2)[0]!)
    .call({ send: ["a", "b"], to: inbox.key });
  const list = async (onlyFailed: boolean) => {
    const ids = [];
    for await (const { id } of listEffects(q, 2, onlyFailed, {})) ids.push(id);
    return ids;
  };
  const id = await world.until(async () => (await list(true))[0]);
  await fill(cluster);
  const operator = cluster.connect();
  const options = { clock: operator.process.clock, id: "backup", sources: new Map(), timeoutMs: 5_000, misses: 0 };
  const frozen = await freezeGroups(operator, [3, 4], { ...options, pausesMain: true });
  assert.equal(frozen.length, 3);
  assert.equal(await callEffects(operator, 2, { kind: "drop", id }, {}), "done");
  assert.equal(await callEffects(operator, 2, { kind: "drop-all", pattern: [null, null, null, null] }, {}), 1);
  assert.deepEqual(await list(false), []);
});

test("a leader whose log takes nothing more hands over to a full node that can still store deletes", async (t) => {
  const { cluster, world } = await start(t);
  const leader = await cluster.leader();
  let group = 2;
  while ((await cluster.leader(group)) === leader) group++;
  await fill(cluster, group, (id) => (id === leader.id ? 0 : SEGMENT_BYTES));
  await world.sleep(1_000);
  await cluster.connect().kv.delete("key");
});

test("deleting the data of one group makes space for another", async (t) => {
  const { cluster, world, q, rooms } = await start(t);
  for (let key = 0; key < 60; key++) await q.kv.put(`old ${key}`, TEXT);
  // A checkpoint takes the old data out of the log.
  for (const node of cluster.nodes) node.replica()!.snapshot(0, 0, node.replica()!.state().revision, () => undefined);
  await world.sleep(1_000);
  await fill(cluster);
  await cluster.connect().kv.deleteRange({ prefix: "old " });
  await world.sleep(12_000);
  await rooms[0]!.call(TEXT);
});

test("a full leader hands over without a failed write or a lost lock, although one follower has little space", async (t) => {
  const { cluster, q } = await start(t);
  const leader = await cluster.leader();
  const follower = cluster.nodes.find((node) => node !== leader)!;
  const held = await cluster.connect({ sessionTtlMs: 2_000 }).lock.acquire("job");
  leader.disk.fill({ freeBytes: 0, copiesOnWrite: false });
  follower.disk.fill({ freeBytes: 2 * SEGMENT_BYTES, copiesOnWrite: false });
  for (let key = 0; (await cluster.leader()) === leader; key++) await q.kv.put(`key ${key}`, TEXT);
  await cluster.world.sleep(3_000);
  assert.equal(held.state, "held");
});

test("if another program has taken the space for checkpoints, the status asks for enough space, and not for deletes", async (t) => {
  const { cluster, world, q } = await start(t);
  for (let key = 0; key < 40; key++) await q.kv.put(`old ${key}`, TEXT);
  await fill(cluster);
  for (const { assembled, disk } of cluster.nodes) {
    assert.match(adviseOnFullDisk(assembled.status()), /^add \d+ KiB of free space/u);
    disk.memory.bytesMax += assembled.status().diskBytesToAdd;
  }
  await world.until(() => cluster.nodes.every((node) => !node.isDiskFull), 10_000);
  await cluster.connect().kv.put("new", TEXT);
});

test("a node that is down does not count as one with space", async (t) => {
  const { cluster, world } = await start(t);
  const [down, small] = cluster.others(await cluster.leader());
  down.kill();
  await world.sleep(3_000);
  await fill(cluster, 2, (id) => (id === small.id ? 4 * SEGMENT_BYTES : Infinity));
  await world.sleep(10_000);
  assert.match(adviseOnFullDisk(small.assembled.status()), /^delete \d+ KiB/u);
});
