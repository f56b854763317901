import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { catalogMachine } from "@quorate/catalog";
import { queryGroup, RangeOperator, readLossReport } from "@quorate/cluster";
import { MemoryDisk } from "@quorate/log";
import { keyed } from "@quorate/keyed";
import { fromReducer, PersistentMap } from "@quorate/machine";
import { ALL_KEYS, initialHints, KEYSPACE_MACHINE } from "@quorate/ranges";
import { restoreFolders, toSavedCluster } from "@quorate/server/portable";
import { sampleRows } from "../abridged.ts";
import { type Backup, openBackup, saveBackup } from "../../sim/src/campaign/clients/backup-file.ts";
import { counter } from "../../sim/src/campaign/scenarios/standby/ledger.ts";
import { listStore } from "../sdk/logs/list-store.ts";
import { ANY_SIZES, failOver, losePrimary, startTwoSites } from "./standby/start.ts";
import { accounts, MACHINES, startBank, stepOf } from "./transactions/accounts.ts";
import { type ClusterOptions, createCluster, type VirtualClient, type VirtualCluster } from "./virtual-cluster.ts";

const LIMIT = { timeoutMs: 10_000 };

async function save(q: VirtualClient, { endpoints }: VirtualCluster, allowPartial = false, timeoutMs = 10_000) {
  const { clock } = q.process;
  return openBackup(await saveBackup(q, clock, endpoints, timeoutMs, allowPartial), clock);
}

/** Kills `old`, and returns a cluster whose disks have the backup. No node of it runs yet. */
async function restore(t: TestContext, old: VirtualCluster, read: Backup, options: ClusterOptions) {
  const { world } = old;
  for (const node of old.nodes) node.kill();
  const copy = createCluster(t, { world, machines: MACHINES, cluster: "copy", ...options });
  const disks = copy.nodes.map(() => new MemoryDisk({ runLater: (run) => world.time.after(0, run) }));
  const nowMs = Math.floor(copy.node(1).clocks.wallMs());
  const members = copy.nodes.map(({ id }) => ({ node: id, incarnation: nowMs + id }));
  const groupCount = (await read()).length - 1;
  await restoreFolders({ cluster: "copy", members, groupCount, nowMs, diskOf: (id) => disks[id - 1]!, read });
  for (const node of copy.nodes) node.disk.replaceBy(disks[node.id - 1]!);
  return copy;
}

function operatorOf(q: VirtualClient): RangeOperator {
  return new RangeOperator(q, { clock: q.process.clock, ...LIMIT });
}

/** Checks that the cluster knows only its own nodes, and that a new group serves and can be saved. */
async function assertWhole(copy: VirtualCluster): Promise<void> {
  const q = copy.connect();
  await q.keyspace("orders").put("b", "before", LIMIT);
  await copy.world.sleep(20_000);
  const { nodes, groups, timeline } = await q.machine(catalogMachine).read(null);
  assert.equal(timeline, undefined);
  assert.deepEqual(
    nodes.map(({ node, state }) => `${node} ${state}`).sort(),
    copy.nodes.map(({ id }) => `${id} up`),
  );
  const { problems } = await operatorOf(q).split({ machine: KEYSPACE_MACHINE, ...ALL_KEYS }, "0001/");
  assert.deepEqual(problems, []);
  await q.keyspace("orders").put("b", "after", LIMIT);
  assert.equal((await (await save(q, copy))()).length, 1 + groups.length + 1);
}

for (const nodes of sampleRows([1, 2, 6]))
  test(`a backup of five nodes with zones, five replicas and a leaving node is a whole cluster on ${nodes}`, async (t) => {
    const { cluster, q } = await startBank(t, { nodes: 5, perNode: ({ id }) => ({ site: `s${id}`, zone: "z" }) });
    await cluster.world.sleep(2_000);
    const catalog = q.machine(catalogMachine);
    const set = await catalog.call({ kind: "set-sites", change: { replicas: 5, leaders: ["s4"] } });
    assert.equal(set["refusal"], "");
    for (const { node, incarnation, life } of (await catalog.read(null)).nodes.filter((each) => each.node <= 2))
      await catalog.call({ kind: "change-state", node, incarnation, life, state: node === 1 ? "leaving" : "drained" });
    await assertWhole(await (await restore(t, cluster, await save(q, cluster), { nodes })).start());
  });

for (const [where, perNode] of sampleRows([
  ["without sites", {}],
  ["in the primary site alone", { site: "west" }],
] as const))
  test(`a backup from after a failover is a whole cluster ${where}`, async (t) => {
    const sites = await startTwoSites(t, { mode: "protection", sizes: ANY_SIZES, hasArbiter: false });
    losePrimary(sites);
    assert.ok((await failOver(sites, { isForced: true })).isOpen);
    const read = await save(sites.connect(sites.west), sites.cluster);
    const copy = await restore(t, sites.cluster, read, { nodes: 2, machines: [counter], perNode });
    await assertWhole(await copy.start());
  });

test("a restored standby waits for all nodes, so that the first one in the primary site does not become the only voter", async (t) => {
  const sites = await startTwoSites(t, { mode: "protection", hasArbiter: false });
  const perNode = ({ id }) => ({ site: id <= 3 ? "east" : "west" });
  const options = { nodes: 6, machines: [counter], perNode, repairAfterMs: 60_000 };
  const copy = await restore(t, sites.cluster, await save(sites.connect(), sites.cluster), options);
  await Promise.all([1, 4, 5, 6].map((id) => copy.node(id).start()));
  await copy.world.sleep(30_000);
  await Promise.all([2, 3].map((id) => copy.node(id).start()));
  const members = () => copy.node(1).replica()!.state().membership.members;
  await copy.world.until(() => members().standby !== undefined);
  assert.deepEqual(
    members().voters.map(({ node }) => node),
    [1, 2, 3],
  );
});

/** Starts a bank on seven nodes, and returns with it a function that kills a majority of group 2 and of no other. */
async function startFragileBank(t: TestContext) {
  const bank = await startBank(t, { nodes: 7 });
  const isIn = (group: number) => (node) => node.replica(group) !== undefined;
  const doomed = bank.cluster.nodes.filter((node) => isIn(2)(node) && !isIn(3)(node) && node.id !== 1).slice(0, 2);
  return { ...bank, doomed, loseGroup: () => doomed.forEach((node) => node.losePower()) };
}

for (const isEntangled of sampleRows([true, false]))
  test(`a save ${isEntangled ? "with" : "without"} a pause waits for a silent group as long as it may, and then names the flag`, async (t) => {
    const { cluster, world, q, b, c, doomed, loseGroup } = await startFragileBank(t);
    if (isEntangled) await q.atomic().call(b, 1).call(c, 1).commit();
    loseGroup();
    const beganMs = world.nowMs;
    await assert.rejects(save(q, cluster), { code: "NO_REPLICA", message: /^Group 2: .* add --allow-partial/u });
    assert.ok(world.nowMs - beganMs < 15_000, `it has waited ${world.nowMs - beganMs} ms`);
    await q.atomic().call(b, 1).call(c, 1).commit({ timeoutMs: 1_000 });
    const saving = save(q, cluster, true, 60_000);
    await world.sleep(45_000);
    await Promise.all(doomed.map((node) => node.start()));
    assert.deepEqual(toSavedCluster(await (await saving)()).missing, []);
  });

test("a partial backup names what the missing group owned, and its restore gives each range an owner and ends each transaction", async (t) => {
  const { cluster, world, q, a, b, c, loseGroup } = await startFragileBank(t);
  const [own, , last] = initialHints(3);
  const given = { from: own!.from, end: "0100/" };
  const taken = { from: "ff00/", end: last!.end };
  await cluster.node(1).moveSlice({ from: 2, to: 3, machine: "accounts", span: given });
  await cluster.node(1).moveSlice({ from: 4, to: 2, machine: "accounts", span: taken });
  await q.atomic().call(b, 7).call(c, 8).commit();
  await world.sleep(100);
  const lost = world.drop(
    (packet) => packet.kind === "request" && ["resolve", "inquire"].includes(stepOf(packet.frame)),
  );
  await q.atomic().call(a, -30).call(b, 30).commit();
  loseGroup();
  lost.end();

  const read = await save(q, cluster, true);
  for (const group of [3, 4]) assert.equal((await queryGroup(q, group, { kind: "status" }, LIMIT)).pauses, 0);
  const { missing, keyedGroups } = toSavedCluster(await read());
  assert.deepEqual([missing.map(({ group }) => group), keyedGroups.map(({ head }) => head.group)], [[2], [3, 4]]);
  const ranges = [{ from: given.end, end: own!.end }, taken].map((span) => ({ machine: "accounts", ...span }));
  const isAccount = ({ machine }) => machine === "accounts";
  assert.deepEqual(missing[0]!.ranges.filter(isAccount), ranges);

  // The empty group needs neither all nodes nor an operator to get its machines.
  const copy = await restore(t, cluster, read, { upgradesAutomatically: false });
  await Promise.all([1, 2].map((id) => copy.node(id).start()));
  const reader = copy.connect();
  const [first, second, third] = [a, b, c].map(({ key }) => reader.keyed(accounts).at(key));
  assert.deepEqual(await Promise.all([first!, second!, third!].map((room) => room.call(0))), [0, 7, 8]);
  await reader.atomic().call(first!, 5).call(second!, -5).commit();
  const { groups, spans, uncertain } = (await readLossReport(reader, LIMIT))!;
  assert.deepEqual([groups, uncertain], [[{ group: 2, lastRevision: 0 }], [2]]);
  assert.deepEqual(
    spans.filter(isAccount),
    ranges.map((range) => ({ ...range, group: 2, owners: [] })),
  );
});

for (const isEntangled of [false, true])
  test(`a partial save ${isEntangled ? "with" : "without"} a pause leaves out a group that answers, but whose download fails`, async (t) => {
    const { cluster, world, q, b, c } = await startBank(t);
    if (isEntangled) await q.atomic().call(b, 1).call(c, 1).commit();
    const operator = cluster.connect();
    world.drop((packet) => {
      const isDownload = packet.kind === "request" && packet.frame.kind === "snapshot" && packet.frame.group === 3;
      if (isDownload) world.time.after(0, () => world.resetConnections(operator));
      return isDownload;
    });
    await assert.rejects(save(operator, cluster), { message: /^Group 3: .* add --allow-partial/u });
    const { missing } = toSavedCluster(await (await save(operator, cluster, true))());
    assert.deepEqual(
      missing.map(({ group }) => group),
      [3],
    );
  });

test("a backup keeps a log with its positions, and the snapshots of its store", async (t) => {
  const { cluster, q } = await startBank(t, { nodes: 1 });
  const [ahead, fresh] = [listStore(), listStore()];
  const saver = await q.replicate("db", ahead, { snapshotBytes: 300 });
  await cluster.world.until(async () => (await saver.call("kept")) && (await q.log("db").read())[0].index > 3);
  await saver.close();
  await cluster.world.sleep(1_000);
  const [entries, behind] = [await q.log("db").read(), listStore(structuredClone(ahead.disk))];
  const expected = [...ahead.disk.list, "new"];
  const backup = await save(q, cluster);
  const writer = await q.replicate("db", ahead);
  await writer.call("lost");
  await writer.close();

  const restored = (await (await restore(t, cluster, backup, { nodes: 1 })).start()).connect();
  assert.deepEqual(await restored.log("db").read(), entries);
  assert.equal(await restored.log("db").append("new"), expected.length);
  for (const store of [fresh, behind]) {
    await (await restored.replicate("db", store)).barrier();
    assert.deepEqual(store.disk.list, expected);
    assert.equal(store.counts.loads, store === fresh ? 1 : 0);
  }
  const halted = await restored.replicate("db", ahead, { onWarning: () => undefined });
  await assert.rejects(halted.barrier(), { code: "LOG_CHANGED" });
  assert.equal(ahead.disk.list.at(-1), "lost");
});

test("a backup has the maps of a reducer, and those that it has sent to a room", async (t) => {
  const initial = PersistentMap.empty<number, string>();
  const head = { version: 1, initial };
  const rooms = keyed(fromReducer({ ...head, name: "copies", apply: (_, map: typeof initial) => [map, null] }));
  const plain = fromReducer({
    ...head,
    name: "original",
    effects: true,
    apply(_, map: typeof initial, _at, room) {
      room.send(rooms, "a", map);
      return [map, null];
    },
  });
  const options = { nodes: 1, machines: [plain, rooms] };
  const cluster = await createCluster(t, options).start();
  const q = cluster.connect();
  const map = PersistentMap.from(Array.from({ length: 1_500 }, (_, key) => [key, `v${key}`]));
  await q.machine(plain).call(map);
  for await (const state of q.keyed(rooms).at("a").watch()) if (state.size > 0) break;
  const copy = (await (await restore(t, cluster, await save(q, cluster), options)).start()).connect();
  assert.deepEqual(await copy.machine(plain).read(null, LIMIT), map);
  assert.deepEqual(await copy.keyed(rooms).at("a").read(null, LIMIT), map);
});
