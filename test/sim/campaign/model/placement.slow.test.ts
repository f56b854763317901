import assert from "node:assert/strict";
import { test } from "node:test";
import { MAJORITY, type Member, type Members } from "@quorate/paxos";
import type { Step } from "@quorate/placement";
import { configOf, type Fault, type RunConfig, runOnce } from "@quorate/sim";
import { testPlacement } from "../../../../sim/src/campaign/run/placement-test.ts";
import { findStrayReplica } from "../../../../sim/src/campaign/run/stray-replicas.ts";
import { PlacedOperator } from "../../../../sim/src/campaign/model/placed-operator.ts";
import { Placement } from "../../../../sim/src/campaign/model/placement.ts";

const memberOf = (node: number): Member => ({ node, incarnation: node, zone: 0 });
const membersOf = (...voters: readonly number[]): Members => {
  return { voters: voters.map(memberOf), nonVoters: [], quorum: MAJORITY, leaseMs: 0 };
};

/** The zones of four nodes for which no zones are set. */
const FOUR_NODES = ["", "", "", ""];

/**
 * A world with one node for each of these zones, and the groups 1 to 3. Group 2 has replicas on the
 * nodes 1 to 3.
 */
function createWorld(
  zones: readonly string[] = FOUR_NODES,
  leaving: readonly number[] = [],
  strays: readonly number[] = [],
): {
  world: Record<string, unknown>;
  placement: Placement;
  violations: string[];
  operator: PlacedOperator;
  time: { nowMs: number };
  replica: never;
} {
  const violations: string[] = [];
  const time = { nowMs: 1000, after: () => undefined };
  const coverage = { hit: () => undefined };
  const zoneOf = (node: number): string => zones[node - 1]!;
  const catalog = { find: (node: number) => ({ state: leaving.includes(node) ? "leaving" : "up", incarnation: node }) };
  const placement = new Placement({ time, coverage, catalog } as never, zoneOf);
  const replica = {
    state: () => ({ membership: { slot: 7, members: membersOf(1, 2, 3) }, ballot: 1, versions: new Map() }),
    changeMembers: (_target: Members, done: (error: null) => void) => done(null),
  };
  const nodes = zones.map((_zone, index) => {
    const id = index + 1;
    const replicaOf = (group: number) => (group === 1 || id <= 3 || strays.includes(id) ? replica : null);
    const assembled = { host: { status: () => ({ votesInNewGroups: true }) } };
    return { id, incarnation: id, startCount: 1, process: {}, running: null, release: 2, replicaOf, assembled };
  });
  const members = { currentMembers: membersOf(1, 2, 3), all: () => [membersOf(1, 2, 3)] };
  const world: Record<string, unknown> = {
    seed: 1,
    systemUnderTest: { machinesOf: () => ({ machines: [], next: [] }) },
    config: { nodes: 4, spares: 0 },
    time,
    coverage,
    nodes,
    placement,
    members,
    calmCore: nodes,
    dataLossGuard: { isLost: () => false },
    network: { isCut: () => false },
    violation: null,
    report: (invariant: string, witness: string) => void violations.push(`${invariant}: ${witness}`),
  };
  const operator = new PlacedOperator(world as never, 2, members as never, placement);
  world["groups"] = [{ id: 1 }, { id: 2, members, operator: { leader: () => nodes[0] } }];
  return { world, placement, violations, operator, time, replica: replica as never };
}

/** The nodes of a healed world, and what is wrong with them. */
interface Healing {
  readonly zones?: readonly string[];
  readonly silent?: readonly number[];
  readonly leaving?: readonly number[];
  /** Nodes with a disk that the catalog does not know. */
  readonly wiped?: readonly number[];
}

/**
 * Heals a world in which the controllers work, but change nothing. Returns the violations, and
 * whether the replicas count as being on the right nodes.
 */
async function heal({ zones = FOUR_NODES, silent = [], leaving = [], wiped = [] }: Healing): Promise<{
  readonly violations: readonly string[];
  readonly isSettled: boolean;
}> {
  const { world, placement, violations, time } = createWorld(zones, leaving);
  const nodes = world["nodes"] as { id: number; process: object | null; incarnation: number }[];
  for (const node of nodes) if (wiped.includes(node.id)) node.incarnation += 100;
  for (const node of nodes) if (silent.includes(node.id)) node.process = null;
  const waiter = {
    get nowMs() {
      return time.nowMs;
    },
    hasDefaultLimits: true,
    violation: null,
    report: world["report"] as never,
    async sleep(ms: number): Promise<void> {
      time.nowMs += ms;
      placement.lastRoundMs = time.nowMs;
    },
  };
  const healed = nodes.filter(({ id }) => !silent.includes(id));
  await testPlacement(world as never, placement, healed as never, waiter);
  return { violations, isSettled: placement.isSettled };
}

const HOLDS = { violations: [], isSettled: true };
const NOT_CHECKED = { violations: [], isSettled: false };

test("P5 is violated if a replica stays on a leaving node although another node is free", async () => {
  assert.deepEqual(await heal({}), HOLDS);
  assert.deepEqual((await heal({ leaving: [2] })).violations, [
    "P5: stuck for 180000 ms: group 2 has a voter on node 2, which is leaving, although node 4 could have a replica",
  ]);
  assert.deepEqual(await heal({ leaving: [2], wiped: [4] }), HOLDS, "a disk that nobody has added is not free");
});

test("P3 is violated if two replicas stay in one zone although a node in another zone is free", async () => {
  assert.deepEqual((await heal({ zones: ["a", "a", "b", "c"] })).violations, [
    "P3: stuck for 180000 ms: group 2 has 3 voters in only 2 zones, although node 4 in another zone could have a replica",
  ]);
  assert.deepEqual(await heal({ zones: ["a", "b", "c", "a"] }), HOLDS);
  assert.deepEqual(await heal({ zones: ["a", "a", "b", "b"] }), HOLDS, "there is no third zone");
  assert.deepEqual(await heal({ zones: ["a", "a", "b", "c"], leaving: [4] }), HOLDS, "the third zone has no free node");
});

test("P7 is violated if a node keeps a replica although it is no member", () => {
  const findStray = (strays) => {
    const { world, operator } = createWorld(FOUR_NODES, [], strays);
    const groups = [{ id: 1 }, { id: 2, operator }];
    return findStrayReplica({ groups } as never, world["nodes"] as never);
  };
  assert.equal(findStray([]), undefined);
  assert.equal(findStray([4]), "group 2 has a replica on node 4, which is no member");
});

test("P3 and P5 do not hold while a third of the nodes or a whole zone is silent", async () => {
  assert.deepEqual(await heal({ silent: [2, 3] }), NOT_CHECKED);
  assert.deepEqual(await heal({ zones: ["a", "b", "b", "a", "c", "c", "c"], silent: [2, 3] }), NOT_CHECKED);
});

test("P5 holds although a third of the nodes or a whole zone is silent, if only one of them has replicas", async () => {
  const violations = [
    "P5: stuck for 180000 ms: group 2 has a voter on the dead node 3, although node 4 could have a replica",
  ];
  assert.deepEqual((await heal({ zones: ["", "", "", "", "", ""], silent: [3, 6] })).violations, violations);
  const zones = ["a", "a", "b", "c", "c", "c", "b"];
  assert.deepEqual((await heal({ zones, silent: [3, 7] })).violations, violations);
});

test("P4 is violated if a controller moves a replica after all replicas were on the right nodes", () => {
  const { placement, violations, operator, replica } = createWorld();
  const common = { group: 2, leader: 1, slot: 7, why: "node 3 has more data" };
  const step: Step = { kind: "change", target: membersOf(1, 2, 4), ...common };
  operator.startStep(1, step, replica, (error) => assert.equal(error, null));
  assert.deepEqual(violations, []);
  placement.isSettled = true;
  operator.startStep(1, step, replica, (error) => assert.equal(error, null));
  assert.deepEqual(violations, [
    "P4: group 2 had its replicas on the right nodes, but a controller moves one: node 3 has more data",
  ]);
  placement.settledSizes = "other sizes than the present ones";
  operator.startStep(1, step, replica, (error) => assert.equal(error, null));
  assert.equal(violations.length, 1);
});

test("controllers replace the replicas of a leaving node, and other controllers continue when they die", async () => {
  const config: RunConfig = {
    ...configOf(1, { seconds: 9, nodes: 4, without: [], plant: "none" }),
    groups: 3,
    hasControllers: true,
    quorum: "majority",
    kinds: [],
    spares: 0,
    kvClients: 1,
    storeClients: 0,
    watchClients: 0,
    lockClients: 0,
  };
  const fault: Fault = { kind: "leader-removed", gapMs: 4000, forMs: 100, node: 0, peer: 0, randomBits: 1 << 16 };
  const blackout: Fault = { ...fault, kind: "blackout", gapMs: 500, forMs: 500 };
  const { violation, coverage } = await runOnce(config, 1, [fault, blackout]);
  assert.equal(violation, null, violation?.witness);
  assert.ok(coverage["replica replaced by the controller"]! > 0);
  assert.ok(coverage["controller replaced"]! > 0);
});
