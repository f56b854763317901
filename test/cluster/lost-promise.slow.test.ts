import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { createLogChecker } from "../../sim/src/campaign/invariants/log-checker.ts";
import { blobs, keysIn } from "./transactions/accounts.ts";
import { startCluster, type VirtualNode } from "./virtual-cluster.ts";

const abstainsIn = (node: VirtualNode): number[] =>
  node.replicas.filter((replica) => replica.state().damage.abstains).map(({ group }) => group);

async function start(t: TestContext) {
  const cluster = await startCluster(t, {
    machines: [blobs],
    limitMs: 300_000,
    setup: { createChecker: createLogChecker },
  });
  const q = cluster.connect();
  const rooms = [2, 3].map((group) => q.keyed(blobs).at(keysIn(group)[0]!));
  const writeAll = (text: string) => Promise.all([q.kv.put("key", text), ...rooms.map((room) => room.call(text))]);
  await writeAll("first");

  /** Kills the node, and overwrites the end of its log, which no witness follows. */
  const loseBlock = async (node: VirtualNode): Promise<void> => {
    const marker = `block of node ${node.id}`;
    for (let count = 0; count < 40; count++) await q.kv.put("filler", count === 39 ? marker : "x".repeat(200));
    node.kill();
    cluster.observer.diskDamaged(node.id);
    const { memory } = node.disk;
    const path = memory.paths().find((each) => Buffer.from(memory.bytes(each)).includes(marker))!;
    const position = Buffer.from(memory.bytes(path)).indexOf(marker);
    const from = position - (position % 4_096);
    memory.overwrite(path, from, new Uint8Array(memory.bytes(path).length - from).fill(0xa5));
  };
  return { cluster, world: cluster.world, writeAll, loseBlock };
}

test("each node in turn loses a block of its log and regains its votes, so the cluster survives a dead machine", async (t) => {
  const { cluster, world, writeAll, loseBlock } = await start(t);
  for (const node of cluster.nodes) {
    await loseBlock(node);
    await node.start();
    await world.until(() => abstainsIn(node).length === 0);
    await world.sleep(1_000);
  }
  cluster.node(3).kill();
  await writeAll("without node 3");
  await cluster.node(1).restart();
  await writeAll("after a restart of a damaged node");
});

test("a node that has lost its promises abstains until it has heard from every other voter", async (t) => {
  const { cluster, world, writeAll, loseBlock } = await start(t);
  const [damaged, , away] = cluster.nodes as [VirtualNode, VirtualNode, VirtualNode];
  await loseBlock(damaged);
  away.kill();
  await damaged.start();
  await world.sleep(20_000);
  assert.deepEqual(abstainsIn(damaged), [1, 2, 3]);
  await away.start();
  await world.until(() => abstainsIn(damaged).length === 0);
  await writeAll("with all nodes");
});
