/** Damages the only disk of a cluster, saves what is left, and reads the cluster that is restored from it. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { table, typed } from "@quorate/app";
import { promiseOf } from "@quorate/cluster";
import { MemoryDisk, openSalvage } from "@quorate/log";
import { keyed } from "@quorate/keyed";
import { fromReducer } from "@quorate/machine";
import { planSalvage, restoreFolders } from "@quorate/server/portable";
import { openBackup, writeBackup } from "../../../sim/src/campaign/clients/backup-file.ts";
import { startCluster, VirtualCluster } from "../../cluster/virtual-cluster.ts";

const IDS = Array.from({ length: 100 }, (_, id) => id);
const RING_MS = 30_000;
const notes = table({ name: "notes", record: typed(), key: "id", indexes: { byCode: { unique: ["code"] } } });
const noteOf = (id: number) => ({ id, code: `code ${id};`.padEnd(300), text: `note ${id};`.padEnd(2_500) });
const alarms = keyed(
  fromReducer({
    name: "alarms",
    version: 1,
    initial: { text: "", dueMs: Infinity },
    apply: (_, text, { logTimeMs }) => [{ text, dueMs: logTimeMs + RING_MS }, null],
    timer: { dueMs: ({ dueMs }) => dueMs, fire: () => ({ text: "rung", dueMs: Infinity }) },
  }),
);
const machines = [alarms];

/** Notes and alarms are in a snapshot. The key `late` is only in the log, unless the node stops cleanly. */
async function fillDisk(t, end: "stop" | "kill" = "stop") {
  const cluster = await startCluster(t, { nodes: 1, groups: 1, machines, limits: { chunkBytes: 16_384 } });
  const [{ world }, node, q] = [cluster, cluster.node(1), cluster.connect()];
  await q.kv.put("key", "value");
  for (const id of IDS) await q.table(notes).at("shop").insert(noteOf(id));
  for (const id of IDS) await q.keyed(alarms).at(`a${id}`).call(`alarm ${id};`.padEnd(2_500));
  for (const replica of node.replicas)
    await promiseOf((done) => replica.snapshot(0, 0, replica.state().revision, done));
  if (end === "kill") for (const text of ["first", "second"]) await q.keyspace("late").put(text, `${text} late value`);
  await world.sleep(500);
  q.process.end();
  await node[end]();
  const runLater = (run) => world.time.after(0, run);

  async function salvage(...damages: ((disk: MemoryDisk) => void)[]) {
    const folders = [];
    for (const damage of damages) {
      const disk = node.disk.memory.copy(runLater);
      disk.kill();
      damage(disk);
      folders.push(await promiseOf((done) => openSalvage(disk, done)));
    }
    const [losses, corrections] = [[], []];
    const reports = { onDamage: (loss) => losses.push(loss), onCorrection: (place) => corrections.push(place) };
    const { snapshots, incompleteGroups } = await planSalvage(folders, { machines, savedAt: "", ...reports });
    return { file: await writeBackup(snapshots), incompleteGroups, losses, corrections };
  }

  async function restore(file: Uint8Array) {
    const copy = new VirtualCluster(world, { cluster: "copy", nodes: 1, machines });
    const client = copy.connect();
    const disk = new MemoryDisk({ runLater });
    const read = await openBackup(file, client.process.clock);
    const members = [{ node: 1, incarnation: 1 }];
    await restoreFolders({ cluster: copy.name, members, groupCount: 1, nowMs: 1e12, diskOf: () => disk, read });
    copy.node(1).disk.replaceBy(disk);
    await copy.start();
    return client;
  }
  return { world, disk: node.disk.memory, salvage, restore };
}

/** A snapshot has a record first in its history, and last in its row. */
function locate(disk: MemoryDisk, text: string, which: "indexOf" | "lastIndexOf" = "lastIndexOf", suffix = ".snap") {
  const places = disk.paths().map((path) => ({ path, at: Buffer.from(disk.bytes(path))[which](text) }));
  return places.findLast(({ path, at }) => path.endsWith(suffix) && at >= 0)!;
}

const erase =
  ({ path, at }) =>
  (disk: MemoryDisk) =>
    disk.overwrite(path, at, new Uint8Array(8));

async function collect(items) {
  const all = [];
  for await (const item of items) all.push(item);
  return all;
}

/** Returns the ids of the missing notes. The others must be whole, and the index must have exactly these. */
async function findMissingNotes(q): Promise<number[]> {
  const shop = q.table(notes).at("shop");
  const found = await collect(shop.all());
  for (const note of found) assert.deepEqual(note, noteOf(note.id));
  assert.deepEqual(
    (await collect(shop.query("byCode", {}))).toSorted((one, other) => one.id - other.id),
    found,
  );
  return IDS.filter((id) => !found.some((note) => note.id === id));
}

async function countRungAlarms(q, world): Promise<number> {
  await world.sleep(2 * RING_MS);
  const states = (await collect(q.keyed(alarms).entries())).map(([, { text }]) => text);
  assert.deepEqual(new Set(states), new Set(["rung"]));
  return states.length;
}

test("one flipped bit costs nothing, wherever it is", async (t) => {
  const { disk, salvage } = await fillDisk(t, "kill");
  const intact = await salvage(() => undefined);
  const record = locate(disk, "first late value", "lastIndexOf", ".seg");
  const places = [0, 60, 90, 120].map((before) => ({ ...record, at: record.at - before }));
  for (const path of disk.paths().filter((each) => each.endsWith(".snap"))) {
    const { length } = disk.bytes(path);
    const firstRecord = Buffer.from(disk.bytes(path)).indexOf("session");
    const inFront = Array.from({ length: 20 }, (_, index) => firstRecord - 4 * index);
    const behind = [1, 7, 15, 30, 900].map((before) => Math.max(0, length - before));
    for (const at of [1, 17, ...inFront, length >> 2, length >> 1, ...behind]) places.push({ path, at });
  }
  for (const { path, at } of places) {
    const { file, losses, incompleteGroups } = await salvage((copy) => copy.flipBit(path, at, at % 8));
    assert.deepEqual({ path, at, losses, incompleteGroups }, { path, at, losses: [], incompleteGroups: [] });
    assert.ok(Buffer.from(file).equals(intact.file), `${path} at ${at}`);
  }
  const { corrections } = await salvage((copy) => copy.flipBit(record.path, record.at, 0));
  assert.deepEqual(corrections, [`${record.path} of node 1, at offset ${record.at}`]);
});

test("a damaged block costs only its records, whose span is named, and whose unique values are free", async (t) => {
  const { disk, salvage, restore } = await fillDisk(t, "kill");
  const { file, losses, incompleteGroups } = await salvage(erase(locate(disk, "note 50;")));
  const q = await restore(file);
  const missing = await findMissingNotes(q);
  assert.ok(missing.includes(50) && missing.length <= 3, missing.join());
  const name = (id) => `table "notes", tenant "shop", key ${id}`;
  assert.equal(
    losses[0],
    `group 2 has lost ${missing.length} rows of quorate.keyspace@keys. They lie after ${name(missing[0] - 1)}, up to ${name(missing.at(-1))}`,
  );
  assert.match(losses[1], /entries of group 2 were applied to a damaged snapshot/u);
  assert.deepEqual(incompleteGroups, [2]);
  assert.equal((await q.keyspace("late").get("second")).text, "second late value");
  await q
    .table(notes)
    .at("shop")
    .insert({ ...noteOf(50), id: 1_000 });
});

test("an unreadable sector costs only its rooms, and the timers of the others fire", async (t) => {
  const { world, disk, salvage, restore } = await fillDisk(t);
  const { path, at } = locate(disk, "alarm 50;");
  const { file, losses } = await salvage((copy) => copy.makeBlockUnreadable(path, at));
  const lostCount = IDS.length - (await countRungAlarms(await restore(file), world));
  assert.ok(lostCount > 0 && lostCount <= 8, `${lostCount} rooms are lost`);
  assert.match(
    losses[0],
    new RegExp(`lost ${lostCount} rows of alarms@rooms. They lie after room "a4\\d", up to room "a5\\d"$`, "u"),
  );
});

for (const { what, text, which } of [
  { what: "the history", text: "note 50;", which: "indexOf" },
  { what: "an index", text: "/scode 50;", which: "lastIndexOf" },
  { what: "the list of timers", text: "a50", which: "lastIndexOf" },
] as const) {
  test(`damage in ${what} costs no row, and is not reported as a loss`, async (t) => {
    const { world, disk, salvage, restore } = await fillDisk(t);
    const { file, losses, incompleteGroups } = await salvage(erase(locate(disk, text, which)));
    assert.deepEqual({ losses, incompleteGroups }, { losses: [], incompleteGroups: [] });
    const q = await restore(file);
    assert.deepEqual(await findMissingNotes(q), []);
    assert.equal(await countRungAlarms(q, world), IDS.length);
  });
}

test("the rows survive the loss of the rest of a group's state", async (t) => {
  const { world, disk, salvage, restore } = await fillDisk(t, "kill");
  const { file, losses } = await salvage(erase(locate(disk, "quorate.keyspace", "indexOf")));
  assert.match(losses.join("\n"), /^group 2 has lost its sessions.*\ngroup 2 lacks the entries of slots \d+ to \d+$/u);
  const q = await restore(file);
  assert.deepEqual(await findMissingNotes(q), []);
  assert.equal(await countRungAlarms(q, world), IDS.length);
});

test("damage that another folder makes up for is not reported", async (t) => {
  const { disk, salvage } = await fillDisk(t);
  const saved = await salvage(erase(locate(disk, "quorate.keyspace", "indexOf")), () => undefined);
  assert.deepEqual(saved, await salvage(() => undefined));
});
