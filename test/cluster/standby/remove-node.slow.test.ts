/** A program removes a node of the standby site, and stops it at once. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { createClusterMembers, findNode, groupsOn, readClusterView } from "@quorate/cluster";
import type { VirtualNode } from "../../../sim/src/world/virtual-node.ts";
import { sampleRows } from "../../abridged.ts";
import { failOver, losePrimary, startTwoSites, type TwoSites } from "./start.ts";

const USUAL = { mode: "protection", hasArbiter: true, groups: 1, limitMs: 900_000 } as const;
const LIMIT = { timeoutMs: 10_000 };

function membersOf(sites: TwoSites) {
  const quorate = sites.connect();
  const ended = new AbortController().signal;
  return createClusterMembers({ quorate, clock: quorate.process.clock, self: 1, ended, warn: () => undefined });
}

async function stateOf(sites: TwoSites, { id }: VirtualNode): Promise<string> {
  return findNode((await readClusterView(sites.connect(), LIMIT)).catalog, id).state;
}

for (const { sizes, who, isFewer } of sampleRows([
  { sizes: [1, 2], who: "a running node", isFewer: false },
  { sizes: [3, 4], who: "a running node", isFewer: false },
  { sizes: [1, 4], who: "a dead node", isFewer: false },
  { sizes: [1, 3], who: "a running node", isFewer: true },
] as const)) {
  test(`a program removes ${who} of the standby site, and a failover works without it: ${sizes.join("+")}`, async (t) => {
    const sites = await startTwoSites(t, { ...USUAL, sizes });
    const client = sites.connect();
    const leaving = sites.west.find((node) => node.replica(2))!;
    const members = membersOf(sites);
    if (who === "a dead node") leaving.kill();
    if (isFewer) {
      await assert.rejects(members.remove(leaving.id), { outcome: "not-applied", message: /allowFewer/u });
      assert.equal(await stateOf(sites, leaving), "up");
    }
    await members.remove(leaving.id, { allowFewer: isFewer });
    await members.remove(leaving.id);
    leaving.kill();
    await client.log("sales").append("A1");
    await sites.untilReady();
    losePrimary(sites);
    await sites.world.sleep(3_000);
    assert.deepEqual((await failOver(sites)).losses, []);
    assert.equal((await client.log("sales").read())[0]!.value, "A1");
  });
}

test("writes go on without the last standby node, whose disk cannot return", async (t) => {
  const sites = await startTwoSites(t, { ...USUAL, sizes: [1, 1] });
  const members = membersOf(sites);
  await assert.rejects(members.remove(2), { outcome: "not-applied", message: /allowFewer/u });
  await assert.rejects(members.remove(2, { force: true, timeoutMs: 300 }), { code: "DEADLINE", outcome: "unknown" });
  await members.remove(2);
  await assert.rejects(members.add(2), { code: "BAD_OPTION", message: /disk of node 2 was removed/u });
  sites.west[0]!.kill();
  await sites.connect().log("sales").append("A1");
});

test("the keyed groups follow a standby node that a client has removed from the main group", async (t) => {
  const sites = await startTwoSites(t, { ...USUAL, sizes: [1, 2] });
  const client = sites.connect();
  const leaving = sites.west.find((node) => node.replica(2))!;
  await sites.cluster.changeMembers("remove", leaving);
  await sites.world.until(async () => groupsOn((await readClusterView(client, LIMIT)).groups, leaving.id).length === 0);
  leaving.kill();
  await client.log("sales").append("A1");
  await membersOf(sites).remove(leaving.id);
  assert.equal(await stateOf(sites, leaving), "removed");
});
