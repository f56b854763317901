import { diskKeyOf } from "./facts/disk-key.ts";
import { type ActiveMemberships, areBothQuorums } from "./active-memberships.ts";
import type { Members } from "@quorate/paxos";

/** A machine and the incarnation of its disk. */
interface GuardedNode {
  readonly id: number;
  /** The incarnation of the disk; 0 if the machine belongs to no cluster yet. */
  readonly incarnation: number;
}

/** The parts of a simulated group that the guard uses. */
interface GuardedGroup {
  readonly members: Pick<ActiveMemberships, "currentMembers">;
  readonly operator: {
    /** Returns all memberships that may decide a slot, now or later. */
    possibleMemberships(): readonly Members[];
  };
}

/** The parts of the simulated world that the guard uses. */
interface GuardedCluster {
  readonly groups: readonly GuardedGroup[];
  /** Whether the cluster has formed, that is, every initial machine has begun to serve. */
  readonly isFormed: boolean;
  /** The machines that form the cluster. */
  readonly initialNodes: readonly GuardedNode[];
}

/**
 * Decides which disks the faults may destroy. The cluster must keep all chosen entries, and must
 * still be able to choose new ones.
 *
 * In each membership of a group that may decide a slot, the voters with intact disks must form two
 * quorums:
 * - A prepare quorum. For each chosen entry, at least one of these voters has accepted it, so a new
 *   leader finds it.
 * - An accept quorum. Without it, no new entry could be chosen.
 */
export class DataLossGuard {
  /** How many disks may count as lost at a time. A replaced disk counts for good. */
  lossesMax: number = Infinity;
  readonly #cluster: GuardedCluster;
  readonly #lost = new Set<string>();

  constructor(cluster: GuardedCluster) {
    this.#cluster = cluster;
  }

  /** Whether this disk is marked as lost. The membership may still list a lost disk. */
  isLost(node: number, incarnation: number): boolean {
    return this.#lost.has(diskKeyOf(node, incarnation));
  }

  /** Returns whether a fault may destroy the disk of a machine. If so, marks the disk as lost. */
  tryLose({ id, incarnation }: GuardedNode): boolean {
    const { groups, isFormed, initialNodes } = this.#cluster;
    if (!isFormed || groups.some(({ members }) => members.currentMembers === null)) return false;
    const identity = diskKeyOf(id, incarnation);
    if (incarnation === 0 || this.#lost.has(identity)) return true;
    if (this.#lost.size >= this.lossesMax) return false;
    // A node with an empty disk asks the initial nodes whether the cluster exists. If the disks of
    // all initial nodes were lost, these nodes would form a second cluster.
    if (!initialNodes.some((initialNode) => initialNode.id !== id && initialNode.incarnation > 0)) return false;
    const isIntact = (node: number, diskIncarnation: number): boolean =>
      (node !== id || diskIncarnation !== incarnation) && !this.isLost(node, diskIncarnation);
    const memberships = groups.flatMap(({ operator }) => operator.possibleMemberships());
    if (!memberships.every((members) => areBothQuorums(members, isIntact))) return false;
    this.#lost.add(identity);
    return true;
  }

  /** Records that a damaged disk was fully repaired. */
  repaired({ id, incarnation }: GuardedNode): void {
    this.#lost.delete(diskKeyOf(id, incarnation));
  }
}
