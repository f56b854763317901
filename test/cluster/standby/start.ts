import assert from "node:assert/strict";
import { createLogChecker } from "../../../sim/src/campaign/invariants/log-checker.ts";
import { counter, Ledger } from "../../../sim/src/campaign/scenarios/standby/ledger.ts";
import { TwoSites, type TwoSitesOptions } from "../../../sim/src/campaign/scenarios/standby/two-sites.ts";
import { VirtualWorld } from "../../../sim/src/world/virtual-world.ts";
import { IS_ABRIDGED } from "../../abridged.ts";
import { closeAfter } from "../virtual-cluster.ts";

export type { TwoSites };

/** For a test of the sites as wholes. Six nodes cost about five times as much as two. */
export const ANY_SIZES = IS_ABRIDGED ? ([1, 1] as const) : ([3, 3] as const);

/** Starts two sites with a standby that is ready. They end with the test. */
export function startTwoSites(t: { after(cleanUp: () => void): void }, options: TwoSitesOptions): Promise<TwoSites> {
  const world = new VirtualWorld(options);
  closeAfter(t, world);
  return new TwoSites(world, { machines: [counter], ...options }).start();
}

/** Like `startTwoSites`, but the test also fails if a log breaks an invariant of the simulator. */
export async function startCheckedSites(...[t, options]: Parameters<typeof startTwoSites>): Promise<TwoSites> {
  const sites = await startTwoSites(t, { ...options, setup: { createChecker: createLogChecker } });
  closeAfter(t, { close: () => assert.equal(sites.world.violation, null) });
  return sites;
}

/** Starts a client that writes, and resolves once some writes are acknowledged. */
export async function startLoad(sites: TwoSites, nodes = sites.cluster.nodes as TwoSites["east"]): Promise<Ledger> {
  const ledger = new Ledger(sites.world).run(sites.connect(nodes));
  await ledger.untilWritten();
  return ledger;
}

/** Waits until writes are acknowledged again, and checks that none was lost or repeated. */
export async function assertNothingLost(sites: TwoSites, ledger: Ledger, nodes = sites.west): Promise<void> {
  await ledger.untilWritten();
  await ledger.stop();
  assert.deepEqual(await ledger.findFaults(sites.connect(nodes)), []);
}

export function losePrimary({ east }: TwoSites): void {
  for (const node of east) node.losePower();
}

export function failOver(sites: TwoSites, options: Parameters<Operator["failOver"]>[1] = {}, nodes = sites.west) {
  return sites.operate((operator) => operator.failOver("west", options), nodes);
}

export function statusOf(sites: TwoSites, nodes = sites.cluster.nodes as TwoSites["east"]) {
  return sites.operate((operator) => operator.status(), nodes);
}

type Operator = Parameters<Parameters<TwoSites["operate"]>[0]>[0];
