import type { NodeAnswer } from "./quorum.ts";

/** Explains that the nodes belong to several clusters. Returns "" if they do not, or are too old to say. */
export function explainRivalClusters(answers: readonly NodeAnswer[]): string {
  const ids = new Set(answers.map(({ clusterId = "" }) => clusterId).filter((id) => id !== ""));
  if (ids.size < 2) return "";
  const clusters = [...ids].map((id) => {
    const nodes = answers.filter(({ clusterId }) => clusterId === id);
    return `id ${id} at ${nodes.map(({ endpoint }) => endpoint).join(", ")}`;
  });
  return (
    `these nodes belong to ${ids.size} clusters with separate data: ${clusters.join("; ")}. Check --endpoints. ` +
    `If emptied nodes were started without --join, stop them, and start them with empty folders and --join`
  );
}
