import type { VirtualNode } from "../../../sim/src/world/virtual-node.ts";

export const USUAL = { mode: "protection", hasArbiter: true, groups: 1, autoRejoin: true, sizes: [1, 1] } as const;

export function copiesOf({ disk }: VirtualNode): readonly string[] {
  const paths = disk.memory.paths().filter((path) => path.startsWith("superseded/"));
  return [...new Set(paths.map((path) => path.split("/")[1]!))];
}
