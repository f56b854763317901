import assert from "node:assert/strict";
import { test } from "node:test";
import { isRejoinStep } from "@quorate/log";
import { Ledger } from "../../../sim/src/campaign/scenarios/standby/ledger.ts";
import type { VirtualNode } from "../../../sim/src/world/virtual-node.ts";
import { IS_ABRIDGED, sampleRows } from "../../abridged.ts";
import { seededRandom } from "../../seeded-random.ts";
import { copiesOf, USUAL } from "./rejoin.ts";
import { assertNothingLost, startCheckedSites, type TwoSites } from "./start.ts";

const ROUNDS = IS_ABRIDGED ? 1 : 10;

/** Restarts each node that is down, whatever has ended it. */
function supervise({ world, cluster }: TwoSites, isOff: (node: VirtualNode) => boolean): void {
  const check = (): void => {
    for (const node of cluster.nodes.filter((each) => !each.isUp && !isOff(each)))
      node.start().catch((error) => isRejoinStep(error) || node.failures.push(error));
    void world.sleep(500).then(check);
  };
  check();
}

for (const { mode, sizes, hasFaults } of sampleRows([
  { mode: "protection", sizes: [3, 1], hasFaults: true },
  { mode: "availability", sizes: [3, 3], hasFaults: true },
  { mode: "protection", sizes: [3, 3], hasFaults: false },
] as const)) {
  test(`sites fail over and return without an operator: ${mode}, ${sizes.join("+")}, faults: ${hasFaults}`, async (t) => {
    const random = seededRandom(66);
    const below = (count: number): number => Math.floor(random() * count);
    const options = { mode, sizes, seed: below(1_000_000), failoverAfterMs: "default", limitMs: 1_800_000 } as const;
    const sites = await startCheckedSites(t, { ...USUAL, ...options });
    const { world, cluster } = sites;
    const ledger = new Ledger(world).run(sites.connect(), 500);
    let off: readonly VirtualNode[] = [];
    supervise(sites, (node) => off.includes(node));
    const crashAt = (nodes: readonly VirtualNode[], kind: string, path: RegExp, skipped: number) =>
      cluster.whenDiskOperates(
        (node, operation) =>
          nodes.includes(node) && operation.kind === kind && path.test(operation.path) && skipped-- === 0,
        (node) => void world.sleep(0).then(() => node.losePower(below(2 ** 30))),
      );
    for (let round = 0; round < ROUNDS; round++) {
      await ledger.untilWritten(2);
      const [old, next] = round % 2 === 0 ? [sites.east, sites.west] : [sites.west, sites.east];
      // A node that a late fault has crashed names no timeline.
      const before = Math.max(...[...old, ...next].map((node) => sites.timelineOf(node) ?? 0));
      const incarnations = old.map(({ incarnation }) => incarnation);
      const mend = world.cut(old, [...next, ...sites.arbiter]);
      off = below(2) === 0 ? old : [];
      for (const node of off) node.losePower();
      await world.until(async () => next.every((node) => (sites.timelineOf(node) ?? 0) > before));
      off = [];
      mend();
      if (hasFaults) {
        crashAt(old, "rename", /identity/, below(8 * old.length));
        crashAt(old, "rename", /\.seg$|^idle-times$/, below(3));
        crashAt(old, "remove", /^superseded\/.*(?<!\.new)$/, below(8));
        await world.sleep(below(4_000));
        next[below(next.length)]!.kill();
        await world.sleep(below(2_000));
        const mendAgain = world.cut([old[below(old.length)]!], next);
        await world.sleep(below(3_000));
        mendAgain();
      }
      const isBack = (node: VirtualNode): boolean =>
        !incarnations.includes(node.incarnation) &&
        node
          .replica()
          ?.state()
          .membership.members.nonVoters.some((each) => each.isStandby && each.incarnation === node.incarnation) ===
          true;
      await world.until(async () => old.every(isBack));
      // In the other rounds, the next failover overtakes the deletion.
      if (round % 3 === 0) await world.until(async () => cluster.nodes.flatMap(copiesOf).length === 0);
      await sites.untilReady();
      for (const node of cluster.nodes) assert.ok(copiesOf(node).length <= 2);
    }
    await assertNothingLost(sites, ledger, sites.east);
  });
}
