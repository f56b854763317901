/**
 * Identifies a disk of a node, as a key for maps and sets. A node with a new disk has a new
 * incarnation, so it gets another key.
 */
export function diskKeyOf(node: number, incarnation: number): string {
  return `${node}:${incarnation}`;
}
