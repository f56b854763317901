import { keyed } from "@quorate/keyed";
import { fromReducer } from "@quorate/machine";
import type { Member, Members } from "@quorate/paxos";
import { FIRST_KEYED_GROUP, MAIN_GROUP } from "@quorate/ranges";
import { type ClusterOptions, VirtualCluster } from "../../sim/src/world/virtual-cluster.ts";
import type { VirtualNode } from "../../sim/src/world/virtual-node.ts";
import { type VirtualClient, VirtualWorld } from "../../sim/src/world/virtual-world.ts";

const MAIN_VOTERS = 3;
const POLL_MS = 100;
const WAIT_MS_MAX = 600_000;

const values = keyed(
  fromReducer({ name: "values", version: 1, initial: "", apply: (_value: string, next: string) => [next, null] }),
);

/** A cluster in virtual time. Three nodes vote in the main group, and the others have joined as by `quorate node add`. */
export class LargeCluster extends VirtualCluster {
  readonly keyedGroups: readonly number[];
  #client: VirtualClient | null = null;

  constructor(options: ClusterOptions & { readonly groups: number }) {
    super(new VirtualWorld({ limitMs: Infinity }), {
      ...options,
      nodes: MAIN_VOTERS,
      machines: [values],
      setup: { wire: false },
    });
    this.keyedGroups = Array.from({ length: options.groups }, (_, index) => FIRST_KEYED_GROUP + index);
  }

  /** Resolves once so many nodes serve. The first three have all keyed groups. */
  async startWith(nodes: number): Promise<void> {
    await this.start();
    await this.until("the keyed groups", () => this.keyedGroups.every((group) => this.leaderOf(group) !== undefined));
    const joining = Array.from({ length: nodes - MAIN_VOTERS }, () => this.addMachine({ join: true }));
    const started = Promise.all(joining.map((node) => node.start()));
    await this.until("the new disks", () => joining.every((node) => node.assembled.incarnation() !== 0));
    await this.until("the new members", () => this.askForMembers(MAIN_GROUP, this.initialNodes, joining));
    await started;
  }

  get client(): VirtualClient {
    return (this.#client ??= this.connect());
  }

  /** Writes to a room. */
  write(key: string, value: string): Promise<unknown> {
    return this.client.keyed(values).at(key).call(value, { timeoutMs: WAIT_MS_MAX });
  }

  leaderOf(group: number): VirtualNode | undefined {
    return this.nodes.find((node) => node.openBallotIn(group) !== 0);
  }

  /** Returns undefined while the group has no leader. */
  membersOf(group: number): Members | undefined {
    return this.leaderOf(group)?.replicaOf(group)?.state().membership.members;
  }

  /** Returns whether the group has these members, and otherwise asks its leader for them. */
  askForMembers(group: number, voters: readonly VirtualNode[], nonVoters: readonly VirtualNode[]): boolean {
    const members = this.membersOf(group);
    if (members === undefined) return false;
    const target = { ...members, voters: toMembers(voters), nonVoters: toMembers(nonVoters) };
    const describe = (some: Members): string => [some.voters, some.nonVoters].map(nodesOf).join("/");
    if (describe(members) === describe(target)) return true;
    // The leader refuses while the last request is under way.
    this.leaderOf(group)!
      .replicaOf(group)!
      .changeMembers(target, () => undefined);
    return false;
  }

  /** Unlike `world.until`, it does not check after every step, which would take longer than the steps. */
  async until(what: string, isMet: () => boolean): Promise<void> {
    for (const endMs = this.world.nowMs + WAIT_MS_MAX; !isMet(); await this.world.sleep(POLL_MS))
      if (this.world.nowMs > endMs) throw new Error(`waited in vain for ${what}`);
  }

  /** Throws if a node has failed. */
  [Symbol.dispose](): void {
    this.world.close();
  }
}

export function nodesOf(members: readonly Member[]): readonly number[] {
  return members.map(({ node }) => node);
}

function toMembers(nodes: readonly VirtualNode[]): readonly Member[] {
  return nodes
    .map(({ id, assembled }) => ({ node: id, incarnation: assembled.incarnation(), zone: 0 }))
    .sort((one, other) => one.node - other.node);
}
