import type { Member, Members } from "@quorate/paxos";
import { type GroupState, MAIN_GROUP, type MemberState, readGroups } from "./groups.ts";
import { ARRIVALS_MAX } from "./limits.ts";
import { Loads } from "./loads.ts";
import { Nodes } from "./nodes.ts";
import { Notes } from "./notes.ts";
import { findOutage } from "./outage.ts";
import type { Plan, Step, View, ViewedNode } from "./view.ts";

/**
 * This size is added to the size of each replica when replicas are spread over the nodes. So empty
 * replicas are spread, too, and small differences in size have no effect. For the same reason, one
 * command per second is added to the load of each leader.
 */
const REPLICA_BYTES = 16 << 20;

/**
 * A plan that is being made. The functions in `rules/` add steps to it one after the other. It also
 * has the load that each node will have after these steps.
 */
export class PlanDraft {
  readonly replicas: number;
  readonly nodes: Nodes;
  /** The groups that have a leader, in the order of their numbers. */
  readonly groups: readonly GroupState[];
  /** The nodes for which `Nodes.isAvailable` is true, in the order of their ids. */
  readonly available: readonly ViewedNode[];
  /**
   * The nodes that can get a replica of a group that lacks voters. Voters of the main group need not
   * have run for `stableAfterMs`, because the cluster relies on them already.
   */
  readonly availableAtOnce: readonly ViewedNode[];
  /** The result of `findOutage`. Unless it is null, no new replicas are made. */
  readonly outage: string | null;
  /**
   * The size of all replicas that each node will have after the steps that are planned or running.
   */
  readonly bytes: Loads = new Loads();
  /** The number of replicas that are being copied to each node. */
  readonly arrivals: Loads = new Loads();
  /** The load of the groups that each node leads, as `leaderLoadOf` counts it. */
  readonly leading: Loads = new Loads();
  readonly notes: Notes = new Notes();
  #isQueueing = false;
  readonly #steps = new Map<number, Step>();
  readonly #unchangeable = new Set<number>();

  constructor(view: View) {
    this.replicas = view.replicas;
    this.nodes = new Nodes(view);
    const groups = readGroups(this.nodes);
    this.groups = groups.filter(({ leader }) => leader !== 0);
    this.available = this.nodes.present.filter((node) => this.nodes.isAvailable(node));
    const mainVoters = groups.find(({ group }) => group === MAIN_GROUP)?.voters ?? [];
    const votes = ({ node }: ViewedNode): boolean =>
      mainVoters.some(({ member, hasCaughtUp }) => member.node === node && hasCaughtUp);
    this.availableAtOnce = this.nodes.present.filter(
      (node) => this.available.includes(node) || (this.nodes.isHealthy(node) && votes(node)),
    );
    this.outage = findOutage(this.nodes);
    for (const { node, report } of this.nodes.present) {
      if (report?.hasLostPromises === true)
        this.notes.add(
          `Node ${node} gets no replicas, because its disk has lost data. If each group has a leader, move its data folder aside and replace the node.`,
        );
      if (report?.diskFull === true)
        this.notes.add(
          `Node ${node} gets no replicas, because its disk has too little free space, or its memory is full.`,
        );
    }
    for (const group of groups) {
      if (group.leader === 0) this.notes.add("no node reports that it leads, so nothing is done", group.group);
      else this.leading.add(group.leader, leaderLoadOf(group));
      for (const { member } of [...group.voters, ...group.nonVoters]) this.bytes.add(member.node, sizeOf(group));
      for (const { member, hasCaughtUp } of group.nonVoters) if (!hasCaughtUp) this.arrivals.add(member.node, 1);
      if (group.membership.members.quorum.kind !== "majority") {
        this.keepMembers(group);
        this.notes.add("only an operator changes its members, since its quorum is not a majority", group.group);
      }
    }
  }

  get plan(): Plan {
    const steps = [...this.#steps.values()].sort((one, other) => one.group - other.group);
    return { steps, notes: this.notes.list() };
  }

  hasStep({ group }: GroupState): boolean {
    return this.#steps.has(group);
  }

  /** Returns whether a rule may still change the members of the group. */
  isChangeable({ group }: GroupState): boolean {
    return !this.#steps.has(group) && !this.#unchangeable.has(group);
  }

  /** Prevents that later rules change the members of the group in this plan. */
  keepMembers({ group }: GroupState): void {
    this.#unchangeable.add(group);
  }

  /** Whether a group must wait for a copy, because its target is busy. */
  get isQueueing(): boolean {
    return this.#isQueueing;
  }

  /** Returns whether as many replicas as allowed are being copied to a node. */
  isBusy(node: number): boolean {
    return this.arrivals.of(node) >= ARRIVALS_MAX;
  }

  /**
   * Plans that a new replica joins the group as a non-voter. If the target node is busy, plans
   * nothing for this group.
   *
   * @param replaced - the voter that the new replica will replace later; null if the group gets one
   * more voter.
   */
  copyTo(group: GroupState, target: ViewedNode, replaced: MemberState | null, why: string): void {
    const { voters, nonVoters } = group.membership.members;
    const { node, incarnation } = target;
    if (this.isBusy(node)) {
      this.#isQueueing = true;
      return this.keepMembers(group);
    }
    // A node can be a member with only one disk. So its lost disk leaves the group in this step.
    const others = voters.filter((voter) => voter.node !== node);
    this.change(group, others, [...nonVoters, { node, incarnation, zone: 0 }], why);
    this.arrivals.add(node, 1);
    this.bytes.add(node, sizeOf(group));
    if (replaced !== null) this.bytes.add(replaced.member.node, -sizeOf(group));
  }

  /** Plans a membership change. */
  change(group: GroupState, voters: readonly Member[], nonVoters: readonly Member[], why: string): void {
    const { members, slot } = group.membership;
    const target: Members = { ...members, voters: [...voters].sort(byNode), nonVoters: [...nonVoters].sort(byNode) };
    this.#steps.set(group.group, { kind: "change", group: group.group, leader: group.leader, slot, why, target });
  }

  /** Plans that the leader hands over to the voter on node `to`. */
  handOver(group: GroupState, to: number, why: string): void {
    const { slot } = group.membership;
    this.#steps.set(group.group, { kind: "hand-over", group: group.group, leader: group.leader, slot, why, to });
    this.leading.add(group.leader, -leaderLoadOf(group));
    this.leading.add(to, leaderLoadOf(group));
  }
}

/** Returns the size of a replica of the group for balancing (see `REPLICA_BYTES`). */
export function sizeOf({ bytes }: GroupState): number {
  return bytes + REPLICA_BYTES;
}

/**
 * Returns the load of the group's leader for balancing, in commands per second (see
 * `REPLICA_BYTES`).
 */
export function leaderLoadOf({ commandsPerSecond }: GroupState): number {
  return commandsPerSecond + 1;
}

function byNode(one: Member, other: Member): number {
  return one.node - other.node;
}
