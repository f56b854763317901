import { MAJORITY, type Member } from "@quorate/paxos";
import type { GroupReport, NodeReport, View, ViewedNode } from "@quorate/placement";
import * as fc from "fast-check";

/** The slot of the newest membership in a random view. */
const SLOT = 7;
const NODES_MAX = 8;
const GROUPS_MAX = 6;

interface RandomNode {
  readonly incarnation: number;
  readonly zone: string;
  readonly state: ViewedNode["state"];
  readonly reports: boolean;
  readonly upMs: number;
  readonly diskFull: boolean;
  readonly hasLostPromises: boolean;
  readonly version: number;
  readonly silences: readonly number[];
  readonly unstableMs: number;
}

interface RandomGroup {
  readonly order: readonly number[];
  readonly voters: number;
  readonly nonVoters: number;
  /** The nodes whose disk is another one than the member's. */
  readonly lostDisks: readonly number[];
  readonly lagging: readonly number[];
  readonly deposedLeader: number;
  readonly bytes: number;
  readonly commandsPerSecond: number;
  readonly leadingMs: number;
  readonly membershipMs: number;
}

const ids = Array.from({ length: NODES_MAX }, (_, index) => index + 1);
const few = fc.oneof({ weight: 4, arbitrary: fc.constant([]) }, fc.subarray(ids, { maxLength: 2 }));
const age = fc.constantFrom(10_000, 100_000, 10_000_000);

const randomNode: fc.Arbitrary<RandomNode> = fc.record({
  incarnation: fc.constantFrom(1, 2),
  zone: fc.constantFrom("a", "b", "c", ""),
  state: fc.oneof(
    { weight: 6, arbitrary: fc.constant("up" as const) },
    fc.constantFrom("drained" as const, "leaving" as const, "removed" as const),
  ),
  reports: fc.integer({ max: 5, min: 0 }).map((number) => number > 0),
  upMs: age,
  diskFull: fc.integer({ max: 9, min: 0 }).map((number) => number === 0),
  hasLostPromises: fc.integer({ max: 9, min: 0 }).map((number) => number === 0),
  version: fc.constantFrom(1, 2, 2, 2),
  silences: fc.array(fc.constantFrom(0, 20, 30_000, 400_000), { minLength: NODES_MAX, maxLength: NODES_MAX }),
  unstableMs: fc.constantFrom(0, 0, 0, 0, 30_000, 400_000),
});
const randomGroup: fc.Arbitrary<RandomGroup> = fc.record({
  order: fc.shuffledSubarray(ids, { minLength: NODES_MAX }),
  voters: fc.constantFrom(1, 2, 3, 3, 3, 4, 5),
  nonVoters: fc.constantFrom(0, 0, 1, 2),
  lostDisks: few,
  lagging: few,
  deposedLeader: fc.constantFrom(0, 0, 0, ...ids),
  bytes: fc.integer({ min: 0, max: 2 ** 30 }),
  commandsPerSecond: fc.integer({ min: 0, max: 1_000 }),
  leadingMs: age,
  membershipMs: age,
});

/** Any view, also of states that a cluster can hardly get into. */
export const randomView: fc.Arbitrary<View> = fc
  .record({
    replicas: fc.constantFrom(1, 3, 3, 3, 5),
    nodes: fc.array(randomNode, { minLength: 1, maxLength: NODES_MAX }),
    groups: fc.array(randomGroup, { maxLength: GROUPS_MAX }),
    // The nodes beyond this list have no site.
    sites: fc.oneof(fc.constant([]), fc.array(fc.constantFrom("east", "west", "north"), { minLength: NODES_MAX - 2 })),
    leaders: fc.subarray(["east", "west"]),
    areReplicasChosen: fc.boolean(),
  })
  .map(({ replicas, nodes, groups, sites, leaders, areReplicasChosen }) => ({
    replicas,
    sites: { leaders, ...(areReplicasChosen ? { replicas } : {}) },
    nodes: nodes.map((node, index): ViewedNode => {
      const { incarnation, zone, state, unstableMs } = node;
      const report = node.reports ? reportOf(index + 1, node, nodes, groups) : null;
      const site = index < sites.length ? { site: sites[index]! } : {};
      return { node: index + 1, incarnation, life: 1, zone, ...site, keyed: [], state, report, unstableMs };
    }),
  }));

function reportOf(
  node: number,
  { incarnation, upMs, diskFull, hasLostPromises, version, silences }: RandomNode,
  nodes: readonly RandomNode[],
  groups: readonly RandomGroup[],
): NodeReport {
  return {
    node,
    incarnation,
    life: 1,
    upMs,
    silences: silences.flatMap((silentMs, index) => {
      // Nobody is silent who reports, and a process knows nothing of the time before it started.
      const isKnown = index + 1 !== node && index < nodes.length && silentMs > 0 && silentMs <= upMs;
      return isKnown ? [{ node: index + 1, silentMs: nodes[index]!.reports ? 20 : silentMs }] : [];
    }),
    diskFull,
    hasLostPromises,
    machines: [{ name: "rooms", versionMin: 1, versionMax: version }],
    groups: groups.flatMap((group, index) => replicaOf(index + 1, node, group, nodes) ?? []),
  };
}

function replicaOf(number: number, node: number, group: RandomGroup, nodes: readonly RandomNode[]): GroupReport | null {
  const present = group.order.filter((id) => id <= nodes.length);
  const memberOf = (id: number): Member => {
    const { incarnation } = nodes[id - 1]!;
    return { node: id, incarnation: group.lostDisks.includes(id) ? incarnation + 1 : incarnation, zone: 0 };
  };
  const voters = present.slice(0, group.voters);
  const nonVoters = present.slice(group.voters, group.voters + group.nonVoters);
  if ((!voters.includes(node) && !nonVoters.includes(node)) || group.lostDisks.includes(node)) return null;
  const isLeader = voters[0] === node;
  const isDeposed = !isLeader && group.deposedLeader === node;
  const membersOf = (members: readonly number[]): readonly Member[] => [...members].sort((a, b) => a - b).map(memberOf);
  return {
    group: number,
    role: isLeader || isDeposed ? "leader" : voters.includes(node) ? "follower" : "non-voter",
    leadingMs: isLeader || isDeposed ? group.leadingMs : 0,
    membership: {
      members: { voters: membersOf(voters), nonVoters: membersOf(nonVoters), quorum: MAJORITY, leaseMs: 0 },
      slot: isDeposed ? SLOT - 1 : SLOT,
      floor: 0,
    },
    membershipMs: group.membershipMs,
    chosenTo: group.lagging.includes(node) ? 10 : 100_000,
    versions: [["rooms", 2]],
    bytes: group.bytes,
    commandsPerSecond: group.commandsPerSecond,
    arriving: [0, 0],
    canVote: isLeader || isDeposed || !nodes[node - 1]!.hasLostPromises,
  };
}
