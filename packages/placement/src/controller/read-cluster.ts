import type { CatalogCommand, CatalogNode, CatalogQuery, CatalogResult, CatalogState } from "@quorate/catalog";
import type { CallOptions, ReadOptions } from "@quorate/machine";
import { markDeparted } from "../departed.ts";
import { REPLICAS } from "../limits.ts";
import { nodeReportCodec } from "../messages/node-report.ts";
import type { NodeReport, View, ViewedNode } from "../view.ts";

/** The content of a request whose topic says everything. */
export const NO_CONTENT: Uint8Array = new Uint8Array(0);

/**
 * The topics of the node requests of this package:
 *
 * - `report`: returns the report of the node (`nodeReportCodec`).
 * - `health`: returns how well the node makes progress (`healthReportCodec`).
 * - `step`: lets the node start a step, as the leader of a group (`stepCodec`).
 * - `placement`: returns the status of the node's controller (`placementStatusCodec`).
 * - `forward`: sends a request to another node, and returns its answer (`forwardedRequestCodec`). So
 *   a controller can reach a node although their link is broken.
 * - `standby`: returns what the node knows about the standby site (`standbyReportCodec`).
 * - `round-trips`: lets the node measure its links to others (`roundTripCodecs`), by requests of the
 *   topic `echo`, whose answer is empty.
 */
export const TOPICS = {
  report: "report",
  health: "health",
  step: "step",
  placement: "placement",
  forward: "forward",
  roundTrips: "round-trips",
  echo: "echo",
  standby: "standby",
} as const;

/** The client of the catalog. A `MachineClient` of `catalogMachine` implements it. */
export interface CatalogClient {
  call(command: CatalogCommand, options?: CallOptions): Promise<CatalogResult>;
  read(query?: CatalogQuery, options?: ReadOptions): Promise<CatalogState>;
}

/**
 * Sends a request to a node, and returns the answer. Must reject within a few seconds if the node
 * does not answer.
 */
export type AskNode = (node: number, topic: string, content: Uint8Array) => Promise<Uint8Array>;

/**
 * Asks all given nodes of the catalog for their reports, except removed ones. If a node does not answer,
 * or if this release cannot decode its report, the report in the view is null.
 */
export async function readView(
  { nodes, sites, standby, timeline }: Pick<CatalogState, "nodes" | "sites" | "standby" | "timeline">,
  ask: AskNode,
  repairAfterMs?: number,
): Promise<View> {
  const readNode = async (node: CatalogNode): Promise<ViewedNode> => ({
    ...node,
    report: node.state === "removed" ? null : await askReport(ask, node.node),
  });
  return markDeparted({
    replicas: sites?.replicas ?? REPLICAS,
    nodes: await Promise.all(nodes.map(readNode)),
    ...(sites === undefined ? {} : { sites }),
    ...(standby === undefined ? {} : { standby }),
    ...(timeline === undefined ? {} : { timeline }),
    ...(repairAfterMs === undefined ? {} : { repairAfterMs }),
  });
}

async function askReport(ask: AskNode, node: number): Promise<NodeReport | null> {
  try {
    return nodeReportCodec.decode(await ask(node, TOPICS.report, NO_CONTENT));
  } catch {
    return null;
  }
}
