/** The guards of a restart and of a removal, beside a node that runs but cannot store a write. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { changeMember, NodeAccess, readClusterView, readSituation } from "@quorate/cluster";
import { planDeparture } from "@quorate/placement";
import { judgeRestart } from "../../../packages/cli/src/topology/node/restart-verdict.ts";
import { VirtualCluster } from "../../../sim/src/world/virtual-cluster.ts";
import { VirtualWorld } from "../../../sim/src/world/virtual-world.ts";

test("a needed node is neither restarted nor removed, but a full one may be", async (t) => {
  const world = new VirtualWorld({});
  t.after(() => world.close());
  const full = new Set<number>();
  const cluster = new VirtualCluster(world, { groups: 1, perNode: ({ id }) => ({ isMemoryFull: () => full.has(id) }) });
  const client = (await cluster.start()).connect();
  await client.keyspace("orders").put("a", "1");
  const fill = async (node: number): Promise<void> => {
    full.add(node);
    await world.until(() => cluster.node(node).assembled.host!.status().memoryFull);
  };
  const judge = async (node: number) => {
    const seen = await readClusterView(client, { timeoutMs: 10_000 });
    const { when, text } = judgeRestart(await readSituation(client, seen), seen.groups, node);
    return { restart: `${when}: ${text}`, departure: planDeparture(seen.view, seen.catalog.groups, node, {}) };
  };

  await fill(3);
  const needed = await judge(2);
  assert.match(needed.restart, /^later: .*because node 3 has full memory/u);
  assert.deepEqual([needed.departure.groups, needed.departure.steps], [[2], []]);
  assert.match((await judge(3)).restart, /restart it now$/u);
  const task = {
    clock: client.process.clock,
    nodes: new NodeAccess(client.client),
    timeoutMs: 10_000,
    caller: "program",
    warn() {},
    confirmFewer() {},
  } as const;
  await assert.rejects(
    changeMember(client, { action: "remove", node: 2, force: false }, task),
    /would stop, because node 3 has full memory/u,
  );

  await fill(1);
  const cured = await judge(3);
  assert.match(cured.restart, /^now: but writes that add data fail .*node 1 has full memory/u);
  assert.deepEqual(cured.departure.groups, []);
});

test("a restart waits while the other voters do not reach each other", async (t) => {
  const world = new VirtualWorld({});
  t.after(() => world.close());
  const cluster = await new VirtualCluster(world, {}).start();
  const leader = await cluster.leader();
  const [one, other] = cluster.others(leader);
  const client = cluster.connect();
  await client.kv.put("a", "1");
  await world.until(() => leader.assembled.keyedGroups.catalog?.nodes.length === 3);
  world.cut(one!, other!);
  const seen = await readClusterView(client, { timeoutMs: 10_000 });
  const { when, text } = judgeRestart(await readSituation(client, seen), seen.groups, leader.id);
  assert.match(`${when}: ${text}`, /^later: .*the link between nodes \d and \d is cut/u);
});
