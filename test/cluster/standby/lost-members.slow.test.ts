import assert from "node:assert/strict";
import { test } from "node:test";
import { readLossReport } from "@quorate/cluster";
import { sampleRows } from "../../abridged.ts";
import { counter } from "../../../sim/src/campaign/scenarios/standby/ledger.ts";
import { failOver, losePrimary, startCheckedSites, type TwoSites } from "./start.ts";

const GROUP = 2;
const LIMIT = { timeoutMs: 8_000 };
const increment = (sites: TwoSites, nodes: TwoSites["east"]) =>
  sites.connect(nodes).keyed(counter).at("room").call(null, LIMIT);

/** Starts two sites whose only keyed group has counted to 1. */
async function start(t: Parameters<typeof startCheckedSites>[0], westCount: number) {
  const sites = await startCheckedSites(t, {
    mode: "performance",
    hasArbiter: false,
    sizes: [1, westCount],
    groups: 1,
  });
  await increment(sites, sites.east);
  await sites.world.sleep(300);
  return sites;
}

/** Removes the standby replicas. The controller adds them again soon. */
function removeStandbyReplicas({ east }: TwoSites): void {
  const replica = east[0]!.replica(GROUP)!;
  replica.changeMembers({ ...replica.state().membership.members, nonVoters: [] }, (error) => assert.ifError(error));
}

function dropToStandby({ world, east }: TwoSites, matches: (kind: string, to: unknown) => boolean) {
  return world.drop(
    (packet) =>
      packet.kind === "peer" &&
      packet.group === GROUP &&
      packet.from === east[0] &&
      matches(packet.message.kind, packet.to),
  );
}

/** Fails over, and checks that the group continues from `count`, also after a crash of all nodes. */
async function assertContinues(sites: TwoSites, count: number) {
  const { world, west } = sites;
  losePrimary(sites);
  await world.sleep(500);
  const { losses } = await failOver(sites, { acceptsLoss: true });
  assert.equal(await increment(sites, west), count + 1);
  for (const node of west) node.losePower();
  await Promise.all(west.map((node) => node.start()));
  assert.equal(await increment(sites, west), count + 2);
  return losses.find(({ group }) => group === GROUP)!.why;
}

for (const [westCount, state] of sampleRows(
  [
    [1, "has left"],
    [1, "has left, and waits for a snapshot of"],
    [3, "has left"],
  ] as const,
  2,
)) {
  test(`if each of ${westCount} participants ${state} a group, it starts empty`, async (t) => {
    const sites = await start(t, westCount);
    const { world, west } = sites;
    const isFetching = state !== "has left";
    const hasLeft = (node: (typeof west)[number]) => node.assembled.host!.timelines!.describeLeft().length > 0;
    // The controller cannot add the replicas again while it does not hear their nodes.
    const unheard = world.drop((packet) => packet.kind === "peer" && packet.message.kind === "relay");
    removeStandbyReplicas(sites);
    await world.until(() => west.every(hasLeft));
    dropToStandby(sites, (kind) => !isFetching || kind === "snapshot-chunk");
    unheard.end();
    if (isFetching) await world.until(() => west[0]!.assembled.host!.status().fetching.includes(GROUP));
    assert.match(await assertContinues(sites, 0), /starts empty/);
    const report = await readLossReport(sites.connect(west), LIMIT);
    assert.deepEqual(report!.groups, [{ group: GROUP, lastRevision: 0 }]);
  });
}

for (const westCount of sampleRows([1, 3])) {
  test(`a group continues from ${westCount} replicas that know of their removal`, async (t) => {
    const sites = await start(t, westCount);
    const isRemoved = (node: unknown) =>
      sites.west
        .find((each) => each === node)!
        .replica(GROUP)!
        .state().role === "removed";
    dropToStandby(sites, (_kind, to) => isRemoved(to));
    sites.world.drop(
      (packet) => packet.kind === "peer" && packet.message.kind === "relay" && packet.from === sites.east[0],
    );
    removeStandbyReplicas(sites);
    await sites.world.until(() => sites.west.every(isRemoved));
    await assertContinues(sites, 1);
  });
}

test("a group continues from a new replica whose entries no member has confirmed", async (t) => {
  const sites = await start(t, 1);
  const [node] = sites.west;
  dropToStandby(sites, (kind) => kind === "progress");
  // The new replica gets this snapshot, and so must run the second call from before it joined.
  await sites.east[0]!.stop();
  await sites.east[0]!.start();
  await increment(sites, sites.east);
  await sites.rejoin(node!);
  await sites.world.until(() => node!.replica(GROUP)?.state().role === "non-voter");
  const { appliedTo, chosenTo } = node!.replica(GROUP)!.state();
  assert.ok(appliedTo < chosenTo, `${appliedTo} of ${chosenTo} slots are applied`);
  await assertContinues(sites, 2);
});
