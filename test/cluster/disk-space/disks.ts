/** The space of the nodes: a small disk each, or a budget on a disk that would hide any excess. */
import { SNAPSHOT_FOLDER } from "../../../packages/log/src/format/snapshot-format.ts";
import type { VirtualCluster, VirtualNode } from "../virtual-cluster.ts";

const LARGE_DISK_BYTES = 1 << 30;
const BUDGETED_FOLDERS = ["wal/", `${SNAPSHOT_FOLDER}/`];

const budgets = new WeakMap<VirtualNode, number>();

export function budgetOf(node: VirtualNode): number | undefined {
  return budgets.get(node);
}

export function capacityOf(node: VirtualNode): number {
  return budgets.get(node) ?? node.disk.memory.bytesMax;
}

/** The capacity of the smallest node in the best majority. The others may outgrow a smaller one. */
export function majorityBytesOf({ nodes }: VirtualCluster): number {
  return nodes.map(capacityOf).toSorted((one, other) => one - other)[nodes.length >> 1]!;
}

/** A budget takes effect at the next start. Before each operation of the disk, `onExcess` learns if it is broken. */
export function setBudget(node: VirtualNode, bytes: number, onExcess: (words: string) => void): void {
  const { memory } = node.disk;
  const { fault } = memory;
  budgets.set(node, bytes);
  memory.bytesMax = LARGE_DISK_BYTES;
  memory.fault = (operation) => {
    if (memory.bytesUsed > capacityOf(node)) {
      const paths = memory.paths().filter((path) => BUDGETED_FOLDERS.some((folder) => path.startsWith(folder)));
      const usedBytes = paths.reduce((sum, path) => sum + memory.bytes(path).length, 0);
      if (usedBytes > capacityOf(node)) onExcess(`node ${node.id} has used ${usedBytes} of ${capacityOf(node)} bytes`);
    }
    return fault(operation);
  };
}

/** Gives a node the space that its status asks for. Only a restart raises a budget. */
export async function grow(node: VirtualNode, { diskBytesToAdd = 0, diskBudgetBytesNeeded = 0 }): Promise<void> {
  node.disk.memory.bytesMax += diskBytesToAdd;
  if (diskBudgetBytesNeeded === 0) return;
  budgets.set(node, diskBudgetBytesNeeded);
  if (node.process !== null) await node.restart();
}
