import { type CatalogState, NOT_STARTED } from "@quorate/catalog";
import {
  countWantedStandby,
  forecastWithout,
  type GroupState,
  groupsOf,
  type MemberState,
  type Situation,
  type View,
} from "@quorate/placement";
import { MAIN_GROUP } from "@quorate/ranges";

/** Returns the nodes that stay in the standby site. A restored cluster may have the settings, but not the sites. */
export function findStandbyNodes({ nodes, standby }: Pick<CatalogState, "nodes" | "standby">): readonly number[] {
  const staying = nodes.filter(({ state }) => state === "up" || state === "drained");
  if (standby === undefined || staying.every(({ site }) => site !== standby.primary)) return [];
  // The standby is set up only once all restored nodes have started.
  if (staying.some(({ life }) => life === NOT_STARTED)) return [];
  return staying.filter(({ site }) => site === standby.standby).map(({ node }) => node);
}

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

  /**
   * Returns the groups that have a standby replica on this node, and are about to be in sync again. It leaves out
   * those that wait for the arbiter or for another node, which a rolling restart may start only after this one.
   */
  findOutOfSync(situation: Situation): readonly number[] {
    const syncing = situation.groups.filter((group) => {
      if (!group.members.nonVoters.some(({ node, isStandby }) => node === this.#node && isStandby)) return false;
      const { risks } = forecastWithout({ ...situation, groups: [group] }, []);
      return group.sync !== "in-sync" && risks.includes("out-of-sync") && !risks.includes("no-arbiter");
    });
    return syncing.map(({ group }) => group);
  }

  #isComplete(view: View, { group, leader, voters, nonVoters, wantedVoters }: GroupState): boolean {
    const isNode = ({ member }: MemberState): boolean => member.node === this.#node;
    const voter = voters.find(isNode);
    const own = voter ?? nonVoters.find(isNode);
    const standbyNodes = findStandbyNodes(view);
    const isInStandby = standbyNodes.includes(this.#node);
    const standbyCopies = nonVoters.filter(({ member }) => standbyNodes.includes(member.node));
    const wantedStandby = countWantedStandby(standbyNodes.length);
    if (own === undefined) {
      if (isInStandby) return standbyCopies.length >= wantedStandby;
      return voters.length + nonVoters.length - standbyCopies.length >= wantedVoters;
    }
    if (leader === 0) return false;
    // A replica that is still being copied need not have caught up if the group has enough voters
    // without it.
    const isCopy = voter === undefined && !isInStandby && own.member.isStandby !== true;
    if (isCopy && group !== MAIN_GROUP) return voters.length >= wantedVoters;
    // New copies protect nothing until the controller has made them standby replicas.
    const awaitsRole =
      isInStandby &&
      standbyCopies.every(({ member }) => member.isStandby !== true) &&
      standbyCopies.filter(({ hasCaughtUp }) => hasCaughtUp).length >= wantedStandby;
    return own.hasCaughtUp && this.#hasReachedTarget(view, group, leader) && !awaitsRole;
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
    const target = this.#targets.getOrInsertComputed(group, () => findChosenTo(leader));
    return findChosenTo(this.#node) >= target;
  }
}
