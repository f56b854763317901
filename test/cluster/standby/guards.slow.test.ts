import assert from "node:assert/strict";
import { test } from "node:test";
import { changeMember, NodeAccess, readClusterView, readSituation, untilCaughtUp } from "@quorate/cluster";
import { standbyRisksIn } from "../../../packages/cli/src/operate/status.ts";
import { refuseFewer } from "../../../packages/cli/src/topology/change.ts";
import { judgeRestart } from "../../../packages/cli/src/topology/node/restart-verdict.ts";
import { requireRemovable } from "../../../packages/cluster/src/admin/members/remove-node.ts";
import { counter } from "../../../sim/src/campaign/scenarios/standby/ledger.ts";
import { releaseTest, sampleRows } from "../../abridged.ts";
import { failOver, losePrimary, startLoad, startTwoSites, statusOf, type TwoSites } from "./start.ts";

type Node = TwoSites["east"][number];
const LIMIT = { timeoutMs: 60_000 };

function taskOf({ process }: ReturnType<TwoSites["connect"]>) {
  return { ...LIMIT, clock: process.clock, caller: "command", warn: assert.fail } as const;
}

const WAITS = {
  readiness: ({ world }: TwoSites, node: Node) => world.until(() => node.assembled.placement.hasCaughtUp(), 60_000),
  "member wait": (sites: TwoSites, node: Node) => {
    const client = sites.connect();
    return untilCaughtUp(client, node.id, taskOf(client));
  },
};

async function restartOf(sites: TwoSites, { id }: Node): Promise<string> {
  const client = sites.connect();
  const cluster = await readClusterView(client, LIMIT);
  const { when, text } = judgeRestart(await readSituation(client, cluster), cluster.groups, id);
  return `${when}: ${text}`;
}

for (const [name, wait] of Object.entries(WAITS)) {
  const declare = name === "readiness" ? test : releaseTest;
  for (const sizes of sampleRows([
    [1, 2],
    [1, 1],
    [2, 3],
    [4, 4],
    [3, 1],
  ] as const)) {
    for (const mode of sampleRows(["protection", "availability", "performance"] as const)) {
      void declare(`${name} lets a rolling restart of ${sizes.join("+")} nodes end, in mode ${mode}`, async (t) => {
        const sites = await startTwoSites(t, { mode, hasArbiter: true, sizes });
        const ledger = await startLoad(sites);
        for (const node of sites.cluster.nodes) await wait(sites, node);
        for (const node of sites.cluster.nodes) {
          await node.restart();
          await wait(sites, node);
        }
        await ledger.stop();
      });
    }
  }

  test(`${name} passes only once a standby is in sync, after an absence and after a failover`, async (t) => {
    const options = { mode: "availability", hasArbiter: true, sizes: [1, 1], rttMs: 150 } as const;
    const sites = await startTwoSites(t, options);
    const [east, west] = [sites.east[0]!, sites.west[0]!];
    west.kill();
    const room = sites.connect().keyed(counter).at("a");
    for (let count = 0; count < 100; count++) await room.call(null, LIMIT);
    await west.start();
    await wait(sites, west);
    assert.deepEqual(east.assembled.standby.findRisks(), []);
    losePrimary(sites);
    await failOver(sites, { isForced: true });
    await sites.rejoin(east);
    await wait(sites, east);
    assert.deepEqual(west.assembled.standby.findRisks(), []);
  });

  void declare(`${name} waits neither for other standby nodes nor for the arbiter`, async (t) => {
    const sites = await startTwoSites(t, { mode: "availability", hasArbiter: true, sizes: [1, 3] });
    for (const node of sites.west) node.kill();
    const ledger = await startLoad(sites);
    // A group falls back only for a write, and all rooms of the ledger are in group 2.
    await sites.connect().keyed(counter).at("h").call(null, LIMIT);
    await sites.world.until(async () => (await statusOf(sites)).groups["fallen-back"]?.length === 3);
    await ledger.stop();
    sites.arbiter[0]!.kill();
    for (const node of sites.west) {
      await node.start();
      await wait(sites, node);
    }
  });
}

test("the only standby node may restart only if the primary can fall back", async (t) => {
  const sites = await startTwoSites(t, { mode: "protection", hasArbiter: true, sizes: [3, 1] });
  assert.match(await restartOf(sites, sites.west[0]!), /^never: .*only standby replica/u);
  assert.match(await restartOf(sites, sites.east[0]!), /^now: .*restart it now$/u);
  await sites.operate((operator) => operator.set({ mode: "availability" }));
  await sites.untilReady();
  assert.match(await restartOf(sites, sites.west[0]!), /^now: .*cannot take over/u);
  sites.arbiter[0]!.kill();
  assert.match(await restartOf(sites, sites.west[0]!), /^later: .*Start the arbiter/u);
});

test("while one of three standby nodes is down, no other one is drained or removed", async (t) => {
  const sites = await startTwoSites(t, { mode: "protection", hasArbiter: false, sizes: [1, 3] });
  assert.match(await restartOf(sites, sites.west[0]!), /^now: .*restart it now$/u);
  sites.west[2]!.kill();
  assert.match(await restartOf(sites, sites.west[0]!), /^later: .*wait for the standby/u);
  const client = sites.connect();
  const task = { ...taskOf(client), nodes: new NodeAccess(client.client), confirmFewer: () => undefined };
  await assert.rejects(
    changeMember(client, { action: "remove", node: 2, force: false }, task),
    /wait for the standby/u,
  );
});

test("a node is not removed if the standby site would be left without a running majority", async (t) => {
  const sites = await startTwoSites(t, { mode: "performance", hasArbiter: false, sizes: [1, 5] });
  for (const node of sites.west.slice(3)) node.kill();
  const cluster = await readClusterView(sites.connect(), LIMIT);
  assert.throws(() => requireRemovable(cluster, 2, refuseFewer), /for a failover/u);
  requireRemovable(cluster, 6, refuseFewer);
});

test("the nodes and the commands name each loss of protection while it lasts", async (t) => {
  const sites = await startTwoSites(t, { mode: "protection", hasArbiter: true, sizes: [1, 1] });
  const [east, west] = [sites.east[0]!, sites.west[0]!];
  const untilSeen = async (leader: Node, risks: string): Promise<void> => {
    await sites.world.until(() => leader.assembled.status()["standbyRisks"] === risks);
    await sites.world.until(async () => (await statusOf(sites)).risks.join(" ") === risks);
  };
  for (const [node, risk] of [
    [sites.arbiter[0]!, "no-arbiter"],
    [west, "standby-down writes-wait"],
  ] as const) {
    node.kill();
    await sites.world.sleep(20_000);
    await untilSeen(east, risk);
    await node.start();
    await untilSeen(east, "");
  }
  losePrimary(sites);
  await failOver(sites, { isForced: true });
  await untilSeen(west, "no-standby");
  assert.match(standbyRisksIn([{ endpoint: "", ...west.assembled.status() }]).join(), /^Data has no standby/u);
});
