import { type AskNode, readFindingsFor, type Situation, situationOf } from "@quorate/placement";
import type { CatalogState } from "@quorate/catalog";
import type { Quorate } from "@quorate/sdk";
import { type ClusterView, createAskNode } from "../groups/cluster-view.ts";
import { unlessBug } from "../runtime/bugs.ts";
import { addressesCodec, arbiterIdCodec, STANDBY_TOPICS } from "../standby/messages.ts";

/** Completes a view for `forecastWithout`. */
export async function readSituation({ client }: Quorate, { catalog, view }: ClusterView): Promise<Situation> {
  return situationOf(view, await readFindingsFor(view, catalog, createAskNode(client), probeArbiter));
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
