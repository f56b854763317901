import { QuorateError } from "@quorate/base";
import { healthReportCodec } from "../messages/node-health.ts";
import type { HealthReport, View, ViewedNode } from "../view.ts";
import { type AskNode, TOPICS, NO_CONTENT } from "./read-cluster.ts";

/** Returns null if the node does not answer. */
export async function askHealth(ask: AskNode, node: number): Promise<HealthReport | null> {
  try {
    return healthReportCodec.decode(await ask(node, TOPICS.health, NO_CONTENT));
  } catch (error) {
    if (error instanceof QuorateError) return null;
    throw error;
  }
}

/** Returns the view with `ViewedNode.health` for the nodes that have reported. */
export async function addHealth(view: View, ask: AskNode): Promise<View> {
  const addTo = async (node: ViewedNode): Promise<ViewedNode> => {
    const health = node.report === null ? null : await askHealth(ask, node.node);
    return health === null ? node : { ...node, health };
  };
  return { ...view, nodes: await Promise.all(view.nodes.map(addTo)) };
}
