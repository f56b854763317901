import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { catalogMachine } from "@quorate/catalog";
import { RangeOperator } from "@quorate/cluster";
import type { VirtualCluster, VirtualNode } from "../virtual-cluster.ts";
import { ORDERS, startRanges } from "../ranges/range-cluster.ts";
import { startTwoSites } from "../standby/start.ts";

const LIMIT = { timeoutMs: 20_000 };
const NO_MACHINES = { machines: [], limitMs: 600_000 };

async function readGroups(cluster: VirtualCluster) {
  const { groups } = await cluster.connect().machine(catalogMachine).read(null, LIMIT);
  return groups.map(({ firstMembers, emptyAt }) => ({ nodes: firstMembers.map(({ node }) => node), emptyAt }));
}

async function replace(cluster: VirtualCluster, node: VirtualNode): Promise<void> {
  node.wipe();
  await cluster.join(node);
}

/** The nodes 1 and 2 have each lost a block in the middle of their log, and vote in the main group. */
async function startDamaged(t: TestContext, { hasRoster }: { readonly hasRoster: boolean }) {
  const started = await startRanges(t, NO_MACHINES);
  const { cluster, quorate } = started;
  for (let key = 0; key < 40; key++) await quorate.kv.put(`key/${key}`, "v".repeat(200));
  for (const damaged of [cluster.node(1), cluster.node(2)]) {
    await damaged.stop();
    for (let at = 8_192; at < 12_288; at += 8) damaged.disk.memory.flipBit("wal/0000000000000001.seg", at, 0);
    if (!hasRoster) damaged.disk.memory.deleteDurably("wal/roster.new");
    await damaged.start();
    await quorate.kv.put("repaired", "", LIMIT);
    await cluster.world.until(() => damaged.replica()!.state().damage.faulty === 0);
    assert.notDeepEqual(damaged.assembled.host!.status().faults, []);
  }
  return started;
}

test("first groups that an older release has given to two disks without a roster can be created anew", async (t) => {
  const { cluster, world, quorate, operator } = await startDamaged(t, { hasRoster: false });
  const candidates = cluster.nodes.map(({ id, incarnation }) => ({ node: id, incarnation }));
  await quorate.machine(catalogMachine).call({ kind: "create-groups", count: 2, candidates, inMainGroup: [] }, LIMIT);
  await world.until(() => cluster.nodes.every(({ replicas }) => replicas.length === 3));
  await assert.rejects(operator.recreateGroups(true), /would have no quorum, because nodes (1, 2|2, 1) cannot vote/);
  await replace(cluster, cluster.node(2));
  await world.sleep(2_000);
  assert.deepEqual(await operator.recreateGroups(true), [2, 3]);
  await quorate.keyspace("orders").put("first", "order", LIMIT);
  await world.until(() => cluster.node(1).replicas.every((replica) => !replica.state().damage.abstains));
});

test("nodes that have lost a block of their log give later groups their quorum", async (t) => {
  const { cluster, quorate } = await startDamaged(t, { hasRoster: true });
  cluster.node(3).kill();
  await quorate.keyspace("orders").put("first", "order", LIMIT);
});

test("first and added groups begin on the nodes that run", async (t) => {
  const { cluster, quorate, operator } = await startRanges(t, { ...NO_MACHINES, nodes: 5 });
  await cluster.world.sleep(1_000);
  for (const id of [1, 2]) cluster.node(id).kill();
  await quorate.keyspace("orders").put("first", "order", LIMIT);
  await operator.addGroups(1);
  assert.deepEqual(
    (await readGroups(cluster)).map(({ nodes }) => nodes.join()),
    ["3,4,5", "3,4,5", "3,4,5"],
  );
});

test("an added group whose members are replaced before it elects a leader is created anew, but not for their silence", async (t) => {
  const { cluster, world, quorate, operator, rangesIn } = await startRanges(t, { ...NO_MACHINES, nodes: 7, groups: 1 });
  const orders = quorate.keyspace("orders");
  for (const key of ["a", "b", "c", "d"]) await orders.put(key, key, LIMIT);
  const dead = [cluster.node(6), cluster.node(7)];
  for (const node of dead) node.kill();
  const add = { kind: "add-groups", count: 1, existing: 1, nodes: [5, 6, 7], isKept: true } as const;
  await quorate.machine(catalogMachine).call(add, LIMIT);
  await world.sleep(10_000);
  assert.deepEqual((await readGroups(cluster))[1], { nodes: [5, 6, 7], emptyAt: undefined });
  await assert.rejects(operator.recreateGroups(true), /may still elect one/);

  for (const node of dead) await replace(cluster, node);
  await cluster.leader(3);
  await operator.split(ORDERS);
  assert.ok((await rangesIn(ORDERS)).some(({ group }) => group === 3));
  for (const node of cluster.nodes) node.losePower();
  await Promise.all(cluster.nodes.map((node) => node.start()));
  for (const key of ["a", "b", "c", "d"]) assert.equal((await orders.get(key, LIMIT))?.key, key);
});

test("a first group whose members are replaced before it elects a leader is created anew only with consent", async (t) => {
  const { cluster, world, quorate, operator } = await startRanges(t, { ...NO_MACHINES, nodes: 5 });
  await world.sleep(1_000);
  const candidates = [1, 4, 5].map((node) => ({ node, incarnation: cluster.node(node).incarnation }));
  const dead = [cluster.node(4), cluster.node(5)];
  for (const node of dead) node.kill();
  await quorate.machine(catalogMachine).call({ kind: "create-groups", count: 2, candidates, inMainGroup: [] }, LIMIT);
  for (const node of dead) await replace(cluster, node);
  const leader = await cluster.leader();
  await world.until(() => /run: quorate group recreate/.test(String(leader.assembled.ranges.status()["rangeProblem"])));
  await assert.rejects(operator.recreateGroups(false), /add --accept-loss/);
  assert.deepEqual(await operator.recreateGroups(true), [2, 3]);
  await quorate.keyspace("orders").put("first", "order", LIMIT);
  assert.ok(
    (await readGroups(cluster)).some(({ nodes }) => nodes.includes(1)),
    "the survivor is a member again",
  );
  await world.until(() => cluster.node(1).replicas.every((replica) => replica.state().leader !== 0));
});

test("first and added groups get standby replicas on the nodes that run", async (t) => {
  const options = { mode: "protection", hasArbiter: false, sizes: [1, 5], machines: [], groups: 1 } as const;
  const { cluster, world, east, west } = await startTwoSites(t, { ...options, repairAfterMs: 3_000 });
  const isReplica = ({ id }: VirtualNode) =>
    east[0]!
      .replica()!
      .state()
      .membership.members.nonVoters.some(({ node, isStandby }) => node === id && isStandby);
  for (const node of west.slice(0, 2)) {
    node.kill();
    await world.until(() => !isReplica(node));
    await world.sleep(3_000);
  }
  const quorate = cluster.connect();
  await quorate.keyspace("orders").put("first", "order", LIMIT);
  await new RangeOperator(quorate, { clock: quorate.process.clock, ...LIMIT }).addGroups(1);
  const { groups } = await quorate.machine(catalogMachine).read(null);
  assert.deepEqual(
    groups.map(({ standby }) => standby!.replicas.map(({ node }) => node).join()),
    ["4,5,6", "4,5,6"],
  );
});
