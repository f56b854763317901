import { type AskNode, readLinks, readStandbyReports, type Situation, situationOf } from "@quorate/placement";
import type { CatalogState } from "@quorate/catalog";
import type { Quorate } from "@quorate/sdk";
import { type ClusterView, createAskNode } from "../groups/cluster-view.ts";
import { unlessBug } from "../runtime/bugs.ts";
import { addressesCodec, arbiterIdCodec, STANDBY_TOPICS } from "../standby/messages.ts";

/** Completes a view for `forecastWithout`. It asks the nodes again only if the cluster has a standby. */
export async function readSituation({ client }: Quorate, { catalog, view }: ClusterView): Promise<Situation> {
  if (catalog.standby === undefined) return situationOf(view);
  const ask = createAskNode(client);
  const nodes = view.nodes.filter(({ report }) => report !== null);
  const ids = nodes.map(({ node }) => node);
  const [standbyReports, links, withoutArbiter] = await Promise.all([
    readStandbyReports(ids, ask),
    readLinks(ids, ask),
    probeArbiter({ ...catalog, nodes }, ask),
  ]);
  return situationOf(view, { standbyReports, links, withoutArbiter });
}

/** Lets each node read the arbiter's record now. Returns those that fail, or find one that the cluster does not trust. */
export async function probeArbiter({ nodes, standby }: CatalogState, ask: AskNode): Promise<readonly number[]> {
  if (standby === undefined || standby.arbiter === "") return [];
  const request = addressesCodec.encode({ addresses: standby.arbiter });
  const fails = async (node: number): Promise<boolean> => {
    try {
      return arbiterIdCodec.decode(await ask(node, STANDBY_TOPICS.tryArbiter, request)).id !== standby.arbiterId;
    } catch (error) {
      // A token for monitoring may not probe. The node's report then shows a problem, a few seconds later.
      return unlessBug(error).code !== "DENIED";
    }
  };
  const present = nodes.filter(({ state }) => state !== "removed").map(({ node }) => node);
  const failures = await Promise.all(present.map(fails));
  return present.filter((_node, index) => failures[index]);
}
