import assert from "node:assert/strict";
import { test } from "node:test";
import { sampleRows } from "../abridged.ts";
import { startCluster, type VirtualCluster, type VirtualNode } from "./virtual-cluster.ts";

const DAY_MS = 86_400_000;
const OPTIONS = { nodes: 4, electionTimeoutMs: 1_500, limitMs: 3_600_000 };

const knows = (node: VirtualNode, { id }: VirtualNode): boolean =>
  node.running!.transport!.status().some((peer) => peer.node === id);

async function passDays({ world }: VirtualCluster, days: number): Promise<void> {
  await world.sleep(50_000);
  world.time.skip(days * DAY_MS);
  await world.sleep(35_000);
}

/** The node does not learn of its removal. Returns the others. */
async function killAndRemove(cluster: VirtualCluster, node: VirtualNode): Promise<VirtualNode[]> {
  node.kill();
  await cluster.changeMembers("remove", node);
  return cluster.others(node);
}

for (const [side, id] of sampleRows([
  ["dials", 1],
  ["is dialled", 4],
] as const)) {
  test(`a forgotten node that ${side} learns of its removal, and can be added again`, async (t) => {
    const cluster = await startCluster(t, OPTIONS);
    const gone = cluster.node(id);
    const rest = await killAndRemove(cluster, gone);
    await passDays(cluster, 8);
    assert.ok(!rest.some((node) => knows(node, gone)));
    assert.ok(
      rest.every((node) => node.savedAddresses.length === 4),
      "a configured address stays saved",
    );
    for (const node of rest) await node.restart({ initialNodes: rest.map((each) => each.id) });
    await passDays(cluster, 0);
    assert.ok(rest.every((node) => node.savedAddresses.length === 3));
    for (const node of rest) await node.restart();

    await gone.start();
    await cluster.world.until(() => gone.replica()?.state().role === "removed");
    gone.wipe();
    await passDays(cluster, 8);
    assert.ok(!rest.some((node) => knows(node, gone)));
    await cluster.join(gone);
    await cluster.world.until(() => rest.every((node) => node.hasLinkTo(gone)));
  });
}

test("neither restarts with stale peers nor new nodes keep a former member known", async (t) => {
  const cluster = await startCluster(t, OPTIONS);
  const gone = cluster.node(4);
  const rest = await killAndRemove(cluster, gone);
  await passDays(cluster, 4);
  assert.ok(rest.every((node) => knows(node, gone)));
  const added = await cluster.join(cluster.addMachine({ initialNodes: [1, 2, 3] }));
  for (const days of [4, 0]) {
    for (const node of rest) await node.restart();
    await passDays(cluster, days);
    assert.ok(![...rest, added].some((node) => knows(node, gone)));
  }
  const listener = t.mock.method(gone, "listener");
  await cluster.world.sleep(120_000);
  assert.equal(listener.mock.callCount(), 0);
});

test("an id that returns with a new disk replaces the address that the others had for it", async (t) => {
  const cluster = await startCluster(t, { ...OPTIONS, nodes: 3 });
  const members = [...cluster.nodes];
  const [added, old] = [cluster.addMachine(), cluster.addMachine()];
  for (const node of members) {
    node.savedAddresses = [...node.savedAddresses, { node: added.id, version: 3, endpoint: old.endpoint }];
    await node.restart();
  }
  await passDays(cluster, 8);
  assert.ok(!members.some((node) => knows(node, added)));
  await cluster.join(added);
  await cluster.world.until(() => members.every((node) => node.hasLinkTo(added)));
});

test("a member that is down and a node that waits to be added are not forgotten", async (t) => {
  const cluster = await startCluster(t, OPTIONS);
  const [down, waiting] = [cluster.node(1), cluster.addMachine()];
  await waiting.start({ join: true });
  down.kill();
  await passDays(cluster, 30);
  assert.ok(cluster.others(down, waiting).every((node) => knows(node, down) && node.hasLinkTo(waiting)));
});

test("a node that has missed the return of a forgotten id forms a quorum with it", async (t) => {
  const cluster = await startCluster(t, OPTIONS);
  const [lagging, gone] = [cluster.node(1), cluster.node(4)];
  await killAndRemove(cluster, gone);
  await passDays(cluster, 8);
  lagging.kill();
  gone.wipe();
  await cluster.join(gone);
  cluster.node(2).kill();
  await lagging.start();
  await cluster.connect().kv.put("key", "value", { timeoutMs: 30_000 });
  await passDays(cluster, 8);
  assert.ok(lagging.hasLinkTo(gone));
});
