import { QuorateError } from "@quorate/base";
import { LEFT_BEHIND } from "@quorate/client";

/** What a node has said about its cluster. */
type NodeAnswer = { readonly endpoint: string; readonly clusterId?: string | number | undefined };

/** Whether the client has left a node of an older timeline. The node may have answered before that. */
export function isLeftBehind(
  endpoints: readonly { readonly endpoint: string; readonly why?: string }[],
  { endpoint }: NodeAnswer,
): boolean {
  return endpoints.some((each) => each.endpoint === endpoint && each.why === LEFT_BEHIND);
}

/** @throws QuorateError `WRONG_CLUSTER` if the nodes belong to several clusters. */
export function requireOneCluster<T extends NodeAnswer>(answers: readonly T[]): readonly T[] {
  const rivals = explainRivalClusters(answers);
  if (rivals !== "") throw new QuorateError("WRONG_CLUSTER", rivals, { outcome: "not-applied" });
  return answers;
}

/** Explains that the nodes belong to several clusters. Returns "" if they do not. */
export function explainRivalClusters(answers: readonly NodeAnswer[]): string {
  const ids = new Set(answers.map(({ clusterId = "" }) => clusterId).filter((id) => id !== ""));
  if (ids.size < 2) return "";
  const clusters = [...ids].map((id) => {
    const nodes = answers.filter(({ clusterId }) => clusterId === id);
    return `id ${id} at ${nodes.map(({ endpoint }) => endpoint).join(", ")}`;
  });
  return (
    `these nodes belong to ${ids.size} clusters with separate data: ${clusters.join("; ")}. Check --endpoints. ` +
    `If emptied nodes were started without --join, stop them, move their data folders aside, and start them with --join`
  );
}
