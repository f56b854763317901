import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryDisk } from "@quorate/log";
import { restoreFolders } from "@quorate/server/portable";
import { openBackup, saveBackup } from "../../../sim/src/campaign/clients/backup-file.ts";
import { startCluster } from "../../cluster/virtual-cluster.ts";
import { listStore } from "./list-store.ts";

const valuesOf = (entries) => entries.map(({ value }) => value);

/** The log has "a" and "b" in a backup. `restore` puts that in the place of the cluster, at the same address. */
async function start(t, beforeBackup = async (_q) => undefined) {
  const cluster = await startCluster(t, { nodes: 1, groups: 1 });
  const [{ world }, node] = [cluster, cluster.node(1)];
  const q = cluster.connect({ onWarning: (message) => assert.match(message, /cluster/u) });
  const log = q.log("events");
  for (const value of ["a", "b"]) await log.append(value);
  await beforeBackup(q);
  const { clock } = q.process;
  const backup = await saveBackup(q, clock, cluster.endpoints, 10_000, false);
  async function restore() {
    const read = await openBackup(backup, clock);
    node.kill();
    const disk = new MemoryDisk({ runLater: (run) => world.time.after(0, run) });
    const nowMs = Math.floor(node.clocks.wallMs());
    const members = [{ node: 1, incarnation: nowMs }];
    await restoreFolders({ cluster: cluster.name, members, groupCount: 1, nowMs, diskOf: () => disk, read });
    node.disk.replaceBy(disk);
    await node.start();
    return cluster.connect().log("events");
  }
  return { cluster, world, q, log, restore };
}

test("a follower goes on across a restore that has kept its entries", async (t) => {
  const { log, restore } = await start(t);
  const batches = log.follow()[Symbol.asyncIterator]();
  await batches.next();
  const next = batches.next();
  await (await restore()).append("new");
  assert.deepEqual(valuesOf((await next).value), ["new"]);
});

test("a follower fails if a restore has replaced its last entry, and a writer finds the new end", async (t) => {
  const { log, restore } = await start(t);
  await log.append("lost");
  const batches = log.follow()[Symbol.asyncIterator]();
  await batches.next();
  for (let count = 0; count < 3; count++) await log.append("lost too");
  const restored = await restore();
  for (const value of ["x", "y"]) await restored.append(value);
  await assert.rejects(batches.next(), { code: "LOG_CHANGED" });
  assert.equal(await log.append("z"), 5);
});

test("a trim that was justified before a restore deletes nothing after it", async (t) => {
  const { cluster, world, log, restore } = await start(t);
  await log.append("lost");
  // This client has no session yet, so its delete waits for one, and goes to the restored cluster as a new request.
  const trimmer = cluster.connect({ onWarning: (message) => assert.match(message, /cluster/u) });
  const calls = world.drop(({ from, frame }) => from === trimmer && frame.kind === "call");
  const trimming = assert.rejects(trimmer.log("events").trim(3, { timeoutMs: 0 }), { code: "LOG_CHANGED" });
  await world.until(() => calls.packets.length > 0);
  calls.end();
  const restored = await restore();
  await trimming;
  assert.deepEqual(valuesOf(await restored.read()), ["a", "b"]);
});

test("after a restore and a trim, a store that was behind the backup loads a snapshot, and one that was ahead is left alone", async (t) => {
  const [behind, ahead] = [listStore(), listStore()];
  const catchUp = async (q, store) => {
    await using replica = await q.replicate("events", store, { onWarning: () => undefined });
    await replica.barrier();
  };
  const { cluster, world, q, log, restore } = await start(t, (first) => catchUp(first, behind));
  await log.append("lost");
  await catchUp(q, ahead);
  const restored = await restore();
  const [later, writing] = [cluster.connect(), listStore()];
  await using writer = await later.replicate("events", writing, { snapshotBytes: 1 });
  await world.until(async () => (await writer.call("new")) && (await restored.read())[0].index > 6);

  await catchUp(later, behind);
  assert.deepEqual([behind.counts.loads, behind.disk], [1, writing.disk]);
  await assert.rejects(catchUp(later, ahead), { code: "LOG_CHANGED", message: /may have lost that entry/u });
  assert.deepEqual(ahead.disk.list, ["a", "b", "lost"]);
});

test("a seed does not replace a store whose writes were lost between two restores", async (t) => {
  const { cluster, world, restore } = await start(t, async (q) => {
    await using first = await q.replicate("events", listStore());
    await first.barrier();
  });
  const [lost, present] = [listStore(), listStore()];
  const call = async (store, ...values) => {
    await using replica = await cluster.connect().replicate("events", store, { onWarning: () => undefined });
    for (const value of values) await replica.call(value);
  };
  await restore();
  await call(lost, "lost");
  await world.sleep(10_000);
  await restore();
  await call(present, "x", "y");
  await cluster.connect().seed("events", present, { replace: true });
  await assert.rejects(call(lost, "more"), { code: "LOG_CHANGED" });
  assert.deepEqual(lost.disk.list, ["a", "b", "lost"]);
});
