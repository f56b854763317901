import { catalogMachine, type StandbySettings } from "@quorate/catalog";
import { StandbyOperator } from "@quorate/cluster";
import { createNodeClock } from "@quorate/log/node";
import type { Quorate } from "@quorate/sdk";
import { connect } from "@quorate/server/connect";
import { addNodeToCluster } from "../../topology/node/node-add.ts";
import type { UpCluster } from "./up-cluster.ts";
import { untilAllReady } from "./up-ready.ts";

/** On one machine, many groups need minutes to move. */
const TIMEOUT_MS = 180_000;

/** Returns why the action has changed nothing; empty if it succeeded. */
type StandbyAction = (operator: StandbyOperator, site: string, cluster: UpCluster) => Promise<string>;

const ACTIONS = new Map<string, StandbyAction>([
  ["switch-over", (operator, site) => operator.switchOver(site).then(() => "")],
  [
    "fail-over",
    async (operator, site) => {
      const { isOpen, losses } = await operator.failOver(site);
      return isOpen ? "" : `Acknowledged writes may be lost in ${losses.length} of the groups: ${losses[0]?.why}.`;
    },
  ],
  [
    "force-fail-over",
    (operator, site) => operator.failOver(site, { acceptsLoss: true, isForced: true }).then(() => ""),
  ],
  ["rejoin", rejoin],
]);

/** Sets the standby, and waits until it is ready. A cluster that has one already keeps its present primary. */
export async function setUpStandby(
  quorate: Quorate,
  cluster: UpCluster,
  { standby, mode }: Pick<StandbySettings, "standby" | "mode">,
): Promise<void> {
  const catalog = await quorate.machine(catalogMachine).read("without-groups", { timeoutMs: TIMEOUT_MS });
  const primary = cluster.replicas.find(({ site }) => site !== standby)!.site!;
  const roles = catalog.standby === undefined ? { primary, standby } : {};
  const operator = new StandbyOperator(quorate, createNodeClock(), TIMEOUT_MS);
  await operator.set({ ...roles, mode, arbiter: cluster.arbiter?.endpoint ?? "" });
  await operator.until("the setup of the standby", ({ isReady }) => isReady);
}

/** Performs the action of any button on the live page. Returns why it failed; empty if it succeeded. */
export async function performAction(cluster: UpCluster, action: string, target: string): Promise<string> {
  const perform = ACTIONS.get(action);
  if (perform === undefined) return cluster.act(action, target);
  // The catalog of an old primary may not know of a failover. So ask the site that is to go on.
  const asked = cluster.replicas.filter(({ site }) => (site === target) !== (action === "rejoin"));
  if (cluster.inSite(target).length === 0 || asked.length === 0) return `there is no site ${target} with a counterpart`;
  const quorate = connect(asked.map(({ endpoint }) => endpoint));
  try {
    return await perform(new StandbyOperator(quorate, createNodeClock(), TIMEOUT_MS), target, cluster);
  } catch (error) {
    return (error as Error).message;
  } finally {
    await quorate.close();
  }
}

/** The failback: the nodes of the old primary join with empty folders, and become the standby. */
async function rejoin(operator: StandbyOperator, site: string, cluster: UpCluster): Promise<string> {
  const { standby, groups } = await operator.status();
  if (standby !== site || groups.unprotected === undefined) return `no failover has left site ${site} behind`;
  const replicas = cluster.inSite(site);
  await Promise.all(replicas.map((replica) => replica.joinAnew().then(() => untilAllReady([replica], replica.data))));
  const endpoints = cluster.replicas.filter((replica) => replica.site !== site).map(({ endpoint }) => endpoint);
  for (const { id } of replicas) await addNodeToCluster(id, { json: true, endpoints, timeout: TIMEOUT_MS });
  return "";
}
