import { QuorateError } from "@quorate/base";
import { type CatalogNode, catalogMachine, type CatalogState } from "@quorate/catalog";
import type { Client } from "@quorate/client";
import { addHealth, type AskNode, type GroupState, groupsOf, readView, type View } from "@quorate/placement";
import type { Quorate } from "@quorate/sdk";
import { NodeAccess } from "./node-access.ts";

/** The state of the cluster: the catalog, and the reports of all nodes. */
export interface ClusterView {
  readonly catalog: CatalogState;
  readonly view: View;
  /** The groups in `view`. */
  readonly groups: readonly GroupState[];
}

/** How long a command waits for the report of one node. */
const REPORT_TIMEOUT_MS = 2_000;
/** Each refusal takes a round trip, in which the node answers other requests of the connection. */
const CROWDED_TRIES_MAX = 5;

/**
 * Returns the present state of the cluster. Fails while the main group has no leader, because it has
 * the catalog.
 */
export async function readClusterView(quorate: Quorate, limit: { readonly timeoutMs: number }): Promise<ClusterView> {
  return addReports(quorate, await quorate.machine(catalogMachine).read(null, limit));
}

/** Asks all nodes for their reports. Nodes that do not answer have none. */
export async function addReports(quorate: Quorate, catalog: CatalogState): Promise<ClusterView> {
  const ask = createAskNode(quorate.client);
  const view = await addHealth(await readView(catalog, ask), ask);
  return { catalog, view, groups: groupsOf(view) };
}

/**
 * Returns a function that sends requests to nodes, if necessary through their peers. It needs the addresses of the
 * nodes, so `client` must have been connected before.
 */
export function createAskNode(client: Client, timeoutMs: number = REPORT_TIMEOUT_MS): AskNode {
  const nodes = new NodeAccess(client);
  return async (node, topic, content) => {
    for (let tries = 1; ; tries++) {
      try {
        return await nodes.askNode(nodes.endpointOf(node), topic, content, { timeoutMs });
      } catch (error) {
        // Readers ask about several topics at once, and would take a node that refuses some of them for a silent one.
        const isCrowded =
          error instanceof QuorateError && error.code === "OVERLOADED" && error.outcome === "not-applied";
        if (!isCrowded || tries === CROWDED_TRIES_MAX) throw error;
      }
    }
  };
}

/**
 * Returns the entry of a node in the catalog. If the node was removed, returns its last entry.
 *
 * @throws QuorateError `BAD_OPTION` if the catalog has never had this node.
 */
export function findNode({ nodes }: CatalogState, node: number): CatalogNode {
  const disks = nodes.filter((entry) => entry.node === node);
  const found = disks.find(({ state }) => state !== "removed") ?? disks.at(-1);
  if (found !== undefined) return found;
  throw new QuorateError("BAD_OPTION", `the cluster has no node ${node}. To see all: quorate node list`, {
    outcome: "not-applied",
  });
}

/** Returns the groups that have a replica on a node. */
export function groupsOn(groups: readonly GroupState[], node: number): readonly GroupState[] {
  return groups.filter(({ voters, nonVoters }) => [...voters, ...nonVoters].some(({ member }) => member.node === node));
}
