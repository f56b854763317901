import type { QuorateError } from "@quorate/base";
import { GROUPS_FILE } from "@quorate/cluster";
import { type Member, type Members, sameMembers } from "@quorate/paxos";
import { FIRST_KEYED_GROUP } from "@quorate/ranges";
import type { RunConfig } from "../facts/config.ts";
import type { CatalogChecker } from "../invariants/catalog.ts";
import type { ActiveMemberships } from "../../world/active-memberships.ts";
import { GroupOperator } from "../../world/group-operator.ts";
import { MAIN_GROUP } from "./machines-under-test.ts";
import { OutdatedRequests, type OutdatedRequestsWorld } from "./outdated-requests.ts";
import type { Placement } from "./placement.ts";
import { RequestedChanges, type RequestedChangesWorld } from "./requested-changes.ts";
import type { VirtualNode } from "../../world/virtual-node.ts";
import { quorumZoneOf, ruleOf } from "./quorum-rule.ts";
import type { RollingHash } from "../../world/rolling-hash.ts";
import type { VirtualTime } from "../../world/virtual-time.ts";

/** The role that the operator wants a machine to have. */
export type Role = "voter" | "non-voter" | "absent";

/** The parts of the simulated world that the operator uses. */
export interface OperatedCluster extends OutdatedRequestsWorld, RequestedChangesWorld {
  readonly config: RunConfig;
  readonly time: VirtualTime;
  readonly hash: RollingHash;
  readonly nodes: readonly VirtualNode[];
  /** The placement of the keyed groups; null if operators choose their members. */
  readonly placement: Placement | null;
  /** Whether the cluster has formed, that is, every initial machine has begun to serve. */
  readonly isFormed: boolean;
  readonly haveAllLogsBegun: boolean;
  readonly groups: readonly { readonly operator: Operator }[];
  readonly catalog: Pick<CatalogChecker, "state">;
}

/**
 * Interval at which the operator compares the members with those that it wants, in simulated
 * milliseconds.
 */
const CHECK_MS = 150;

/**
 * Simulates the person who runs one group of the cluster. The operator has a target role for each
 * machine. While the membership differs from these roles, the operator requests changes from the
 * leader.
 *
 * A machine that lost its disk is added again under its new incarnation. The operator requests no
 * change that would leave too few voters with intact disks.
 */
export class Operator extends GroupOperator {
  protected readonly requestedChanges: RequestedChanges;
  protected readonly outdatedRequests: OutdatedRequests;
  protected areChangesStopped = false;
  readonly #world: OperatedCluster;
  readonly #roles = new Map<number, Role>();

  /** @param members - the memberships of the group. */
  constructor(world: OperatedCluster, group: number, members: ActiveMemberships) {
    super(world, group, members);
    this.#world = world;
    this.requestedChanges = new RequestedChanges(world, group, members);
    this.outdatedRequests = new OutdatedRequests(world, group, () => this.leader());
    if (group === MAIN_GROUP && world.placement !== null) this.#addSpares(world.config);
  }

  /**
   * Makes the spare machines members without a vote, as `quorate node add` does. So they can get
   * replicas of the other groups.
   */
  #addSpares({ nodes, spares }: RunConfig): void {
    for (let id = nodes + 1; id <= nodes + spares; id++) this.#roles.set(id, "non-voter");
  }

  /** Starts to compare the members with those that the operator wants. */
  start(): void {
    this.#scheduleCheck();
  }

  /** Ids of the machines whose target role is voter. */
  override targetVoterIds(): readonly number[] {
    return this.#world.nodes.map(({ id }) => id).filter((id) => this.roleOf(id) === "voter");
  }

  roleOf(id: number): Role {
    return this.#roles.get(id) ?? (this.#isFirstMember(id) ? "voter" : "absent");
  }

  #isFirstMember(id: number): boolean {
    const { config, catalog } = this.#world;
    if (this.group === MAIN_GROUP) return id <= config.nodes;
    return catalog.state.groups[this.group - FIRST_KEYED_GROUP]?.firstMembers.some(({ node }) => node === id) ?? false;
  }

  setRole(id: number, role: Role): void {
    this.#roles.set(id, role);
  }

  /** Stops all further membership changes. */
  stopChanges(): void {
    this.areChangesStopped = true;
  }

  /**
   * Returns all memberships that may decide a slot, now or later: those that are active, and those
   * that the operator requested and that a leader may still propose.
   */
  override possibleMemberships(): readonly Members[] {
    return this.requestedChanges.possibleMemberships();
  }

  /**
   * Whether the operator has no more changes to request. This is so in each of these cases:
   * - {@link stopChanges} was called.
   * - The current members are those that the operator wants.
   * - The change to the wanted members would leave too few voters with intact disks.
   * - A new member does not know the keyed groups, and cannot join group 1 to learn them.
   */
  isSettled(): boolean {
    const current = this.members.currentMembers;
    if (this.areChangesStopped) return true;
    if (current === null) return false;
    const target = this.target(current);
    if (sameMembers(current, target) || !this.requestedChanges.keepsQuorums(current, target)) return true;
    const unready = this.#findUnready(target);
    const main = this.#world.groups[0]!.operator;
    return unready !== undefined && main.isSettled() && !main.#hasDisk(unready);
  }

  #hasDisk({ node, incarnation }: Member): boolean {
    const { voters = [], nonVoters = [] } = this.members.currentMembers ?? {};
    return [...voters, ...nonVoters].some((member) => member.node === node && member.incarnation === incarnation);
  }

  /** Returns a new member of a keyed group that could not open its replica, because it does not know the groups. */
  #findUnready({ voters, nonVoters }: Members): Member | undefined {
    if (this.group === MAIN_GROUP) return undefined;
    return [...voters, ...nonVoters].find(
      (member) => !this.#hasDisk(member) && !knowsGroups(this.#world.nodes[member.node - 1]!),
    );
  }

  /** Returns the role that a machine must have now. In group 1, it may differ from the target role for a while. */
  #presentRoleOf(node: VirtualNode): Role {
    const { config, groups, haveAllLogsBegun } = this.#world;
    const role = this.roleOf(node.id);
    if (this.group !== MAIN_GROUP || groups.length === 1) return role;
    // Spare machines run the next release, and a new log cannot begin while its voters' releases differ.
    if (role === "voter" && node.id > config.nodes && !haveAllLogsBegun) return "non-voter";
    if (role !== "absent") return role;
    const isNeeded =
      (!haveAllLogsBegun && this.isMember(node.id)) ||
      groups.some(({ operator }) => operator.roleOf(node.id) !== "absent");
    return isNeeded && !knowsGroups(node) ? "non-voter" : role;
  }

  /** Computes the target membership from the current one and the target roles. */
  target(current: Members): Members {
    const members = [...current.voters, ...current.nonVoters];
    const voters: Member[] = [];
    const nonVoters: Member[] = [];
    for (const machine of this.#world.nodes) {
      const { id, incarnation } = machine;
      const zone = quorumZoneOf(this.#world.config, id);
      const role = this.#presentRoleOf(machine);
      const currentMember = members.find(({ node }) => node === id);
      if (role === "absent" || (incarnation === 0 && currentMember === undefined)) continue;
      const member = { node: id, incarnation: incarnation === 0 ? currentMember!.incarnation : incarnation, zone };
      (role === "voter" ? voters : nonVoters).push(member);
    }
    if (voters.length === 0) return current;
    return { voters, nonVoters, quorum: ruleOf(this.#world.config, voters.length), leaseMs: current.leaseMs };
  }

  #scheduleCheck(): void {
    this.#world.time.after(CHECK_MS, () => {
      this.requestChanges();
      this.#scheduleCheck();
    });
  }

  /** Requests changes from the leader if the members differ from those that the operator wants. */
  requestChanges(): void {
    if (this.areChangesStopped || !this.#world.isFormed) return;
    const leader = this.leader();
    if (leader === null || leader.process === null) return;
    const current = leader.replicaOf(this.group)!.state().membership.members;
    const target = this.target(current);
    if (sameMembers(current, target) || this.#findUnready(target) !== undefined) return;
    this.#request(leader, current, target);
  }

  /**
   * Asks the leader to keep only these voters, whether they run or not. This simulates a mistake of
   * the operator: the group must refuse a change that would leave it without a quorum. The next
   * check of the operator restores the intended members.
   */
  keepOnly(ids: readonly number[]): void {
    const leader = this.leader();
    if (this.areChangesStopped || !this.#world.isFormed || leader === null || leader.process === null) return;
    const current = leader.replicaOf(this.group)!.state().membership.members;
    const voters = current.voters.filter(({ node }) => ids.includes(node));
    if (voters.length === 0) return;
    this.#request(leader, current, { ...current, voters, quorum: ruleOf(this.#world.config, voters.length) });
  }

  #request(leader: VirtualNode, current: Members, target: Members): void {
    // If the leader does not know the newest membership yet, the change would be based on an old
    // one. The first membership has the lease length that each founder was started with.
    const { currentMembers, slot } = this.members;
    if (currentMembers === null || (slot > 0 && !sameMembers(currentMembers, current))) return;
    if (!this.requestedChanges.keepsQuorums(current, target)) return;
    const replica = leader.replicaOf(this.group)!;
    const { membership } = replica.state();
    this.requestedChanges.add(leader, target);
    const options = { plannedAtSlot: membership.slot };
    leader.process!.enter(() => replica.changeMembers(target, (error) => this.#changeEnded(error), options));
    this.outdatedRequests.repeatLater(target, membership.slot);
  }

  /**
   * Adds the error of a failed change to the hash of the run. Nothing else is necessary, because
   * the next check repeats the request if the change is still missing.
   */
  #changeEnded(error: QuorateError | null): void {
    if (error !== null) this.#world.hash.addText(error.code);
  }
}

/** Whether a node has saved which keyed groups exist. It learns this as a member of group 1. */
function knowsGroups({ disk }: VirtualNode): boolean {
  return disk.memory.paths().includes(GROUPS_FILE);
}
