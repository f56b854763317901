/** Names nodes in a sentence: `node 2`, or `nodes 2, 3`. */
export function nameNodes(nodes: readonly (number | string)[]): string {
  return `node${nodes.length === 1 ? "" : "s"} ${nodes.join(", ")}`;
}
