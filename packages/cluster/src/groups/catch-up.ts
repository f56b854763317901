import { type GroupState, groupsOf, type MemberState, type View } from "@quorate/placement";
import { MAIN_GROUP } from "@quorate/ranges";

/**
 * Finds out whether a node that was started again has caught up. Only then may another node be
 * stopped: otherwise, their common groups could lose their quorum.
 */
export class CatchUp {
  readonly #node: number;
  /** By group: the slot that the replica on the node must reach. */
  readonly #targets = new Map<number, number>();

  constructor(node: number) {
    this.#node = node;
  }

  /**
   * Returns the groups that have no leader, or that need the replica on this node, although it lacks
   * data or cannot vote. This includes groups that have yet to give this node a replica.
   *
   * @param view - must have the reports of this node and of all leaders.
   */
  findIncomplete(view: View): readonly GroupState[] {
    return groupsOf(view).filter((group) => !this.#isComplete(view, group));
  }

  #isComplete(view: View, { group, leader, voters, nonVoters, wantedVoters }: GroupState): boolean {
    const isNode = ({ member }: MemberState): boolean => member.node === this.#node;
    const voter = voters.find(isNode);
    const own = voter ?? nonVoters.find(isNode);
    if (own === undefined) return voters.length + nonVoters.length >= wantedVoters;
    if (leader === 0) return false;
    // A replica that is still being copied need not have caught up if the group has enough voters
    // without it.
    if (voter === undefined && group !== MAIN_GROUP) return voters.length >= view.replicas;
    return own.hasCaughtUp && this.#hasReachedTarget(view, group, leader);
  }

  /**
   * Returns whether the replica has all entries that the leader had when it first reported. A replica
   * that lacks only a few may still need a whole snapshot, and cannot vote before it has arrived. But
   * while clients write, it may never have the very last ones.
   */
  #hasReachedTarget({ nodes }: View, group: number, leader: number): boolean {
    const reports = nodes.flatMap(({ report }) => report ?? []);
    const findChosenTo = (id: number): number =>
      reports.find(({ node }) => node === id)!.groups.find((replica) => replica.group === group)!.chosenTo;
    const target = this.#targets.get(group) ?? findChosenTo(leader);
    this.#targets.set(group, target);
    return findChosenTo(this.#node) >= target;
  }
}
