import type { VirtualCluster } from "../../../world/virtual-cluster.ts";
import type { NodeOptions } from "../../../world/node-options.ts";
import type { VirtualNode } from "../../../world/virtual-node.ts";
import type { VirtualClient } from "../../../world/virtual-world.ts";
import { insist } from "../patience.ts";
import type { Random } from "../../../world/facts/random.ts";
import type { ScenarioRun } from "../scenario.ts";

/** What the operator works with. */
export interface Desk {
  readonly run: ScenarioRun;
  readonly cluster: VirtualCluster;
  readonly admin: VirtualClient;
  readonly random: Random;
  /** The nodes whose memory is full. */
  readonly fullNodes: Set<number>;
  /** The version of the rooms that the nodes run. */
  version: number;
  /** Options that differ from the usual ones at the next starts of a node. */
  readonly changes: Map<number, NodeOptions>;
}

/** Each job leaves all nodes running, and returns what is wrong; nothing if all is well. */
export type Job = (desk: Desk) => Promise<string | undefined>;

/** Resolves once `isMet` does with true. */
export async function waitFor({ run }: Desk, isMet: () => Promise<boolean> | boolean): Promise<void> {
  while (!(await insist(run, async () => isMet()))) await run.world.sleep(200);
}

export async function restart(desk: Desk, node: VirtualNode): Promise<void> {
  await node.start();
  await waitFor(desk, () => node.assembled.placement.hasCaughtUp());
}
