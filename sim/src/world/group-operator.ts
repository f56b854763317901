import type { Members } from "@quorate/paxos";
import type { ActiveMemberships } from "./active-memberships.ts";
import type { VirtualNode } from "./virtual-node.ts";

/** What faults know about the members and the leader of one group, and what they order. */
export class GroupOperator {
  protected readonly group: number;
  protected readonly members: ActiveMemberships;
  readonly #cluster: { readonly nodes: readonly VirtualNode[] };

  constructor(cluster: { readonly nodes: readonly VirtualNode[] }, group: number, members: ActiveMemberships) {
    this.#cluster = cluster;
    this.group = group;
    this.members = members;
  }

  /** Ids of the machines that are voters, or are about to be. */
  targetVoterIds(): readonly number[] {
    return this.members.currentMembers?.voters.map(({ node }) => node) ?? [];
  }

  /** Whether a machine is a voter or a non-voter now. */
  isMember(id: number): boolean {
    const { voters = [], nonVoters = [] } = this.members.currentMembers ?? {};
    return [...voters, ...nonVoters].some(({ node }) => node === id);
  }

  /** Returns all memberships that may decide a slot, now or later. */
  possibleMemberships(): readonly Members[] {
    return this.members.all();
  }

  /**
   * Returns the leader that accepts requests; null if there is none. A deposed leader may not know
   * yet that it was replaced, so the highest ballot counts.
   */
  leader(): VirtualNode | null {
    let openLeader: VirtualNode | null = null;
    let ballot = 0;
    for (const node of this.#cluster.nodes) {
      const openBallot = node.openBallotIn(this.group);
      if (openBallot <= ballot) continue;
      ballot = openBallot;
      openLeader = node;
    }
    return openLeader;
  }

  transferTo(id: number): void {
    const leader = this.leader();
    leader?.process?.enter(() => leader.replicaOf(this.group)?.transferTo(id, () => undefined));
  }

  /** Does not wait for the machine to run. The order is lost if the leader changes. */
  resumeMachine(machine: string): void {
    const leader = this.leader();
    leader?.process?.enter(() => leader.replicaOf(this.group)?.resumeMachine!(machine, () => undefined));
  }

  stepDown(): void {
    const leader = this.leader();
    leader?.process?.enter(() => leader.replicaOf(this.group)?.stepDown());
  }
}
