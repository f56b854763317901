import assert from "node:assert/strict";
import { test } from "node:test";
import { MAJORITY, type Members } from "@quorate/paxos";
import { type GroupReport, groupsOf, NO_MEMBERSHIP, type ViewedNode } from "@quorate/placement";
import { findObstacle } from "../../../packages/cli/src/member.ts";
import { CatchUp } from "../../../packages/cluster/src/groups/catch-up.ts";

const GROUP = 7;

function membersOf(voters: readonly number[], nonVoters: readonly number[] = []): Members {
  const toMember = (node: number): Members["voters"][number] => ({ node, incarnation: 1, zone: 0 });
  return { voters: voters.map(toMember), nonVoters: nonVoters.map(toMember), quorum: MAJORITY, leaseMs: 0 };
}

function viewNode(node: number, replica: Partial<GroupReport> | null, members: Members): ViewedNode {
  const group: GroupReport = {
    group: GROUP,
    role: "follower",
    leadingMs: 0,
    membership: { members, slot: 0, floor: 0 },
    membershipMs: 0,
    chosenTo: 100,
    versions: [],
    bytes: 0,
    commandsPerSecond: 0,
    arriving: [0, 0],
    canVote: true,
    ...replica,
  };
  const disk = { node, incarnation: 1, life: 1 };
  const state = { upMs: 0, silences: [], diskFull: false, hasLostPromises: false, machines: [] };
  const report = { ...disk, ...state, groups: replica === null ? [] : [group] };
  return { ...disk, zone: "", keyed: [], state: "up", report };
}

/**
 * Returns a function that says whether node 3 has caught up.
 *
 * @param members - the members of the group, which node 1 leads.
 */
function catchUpWith(members: Members): (own: Partial<GroupReport> | null, leader?: Partial<GroupReport>) => boolean {
  const catchUp = new CatchUp(3);
  return (own, leader = {}) => {
    const nodes = [viewNode(1, { role: "leader", ...leader }, members), viewNode(3, own, members)];
    return catchUp.findIncomplete({ replicas: 3, nodes }).length === 0;
  };
}

test("a node has caught up once it has all entries that the leader had at first, not only nearly all", () => {
  const hasCaughtUp = catchUpWith(membersOf([1, 2, 3]));
  assert.equal(hasCaughtUp({ chosenTo: 99 }), false);
  // Clients write all the time, so the node never has the very last entries.
  assert.equal(hasCaughtUp({ chosenTo: 99 }, { chosenTo: 110 }), false);
  assert.equal(hasCaughtUp({ chosenTo: 100 }, { chosenTo: 110 }), true);
});

test("a node has not caught up while a group lacks its vote, or has no leader", () => {
  const hasCaughtUp = catchUpWith(membersOf([1, 2, 3]));
  assert.equal(hasCaughtUp(null), false);
  assert.equal(hasCaughtUp({ role: "fetching", chosenTo: 0 }), false);
  assert.equal(hasCaughtUp({ canVote: false }), false);
  assert.equal(hasCaughtUp({}, { role: "follower" }), false);
  assert.equal(hasCaughtUp({}), true);
});

test("a group without a vote of the node delays it only if the group has too few other voters", () => {
  const copying = { role: "non-voter", chosenTo: 0 } as const;
  assert.equal(catchUpWith(membersOf([1, 2], [3]))(copying), false);
  assert.equal(catchUpWith(membersOf([1, 2, 4], [3]))(copying), true);
  assert.equal(catchUpWith(membersOf([1, 2, 4]))(null), true);
});

test("a node has not caught up while a group has yet to give it a replica", () => {
  assert.equal(catchUpWith(membersOf([1]))(null), false);
  assert.equal(catchUpWith(membersOf([1], [2]))(null), true);
});

test("the wait for a node goes on if the reports of the other members are late", () => {
  const catalog = { nodes: [], groups: [{ firstMembers: [] }], inMainGroup: [] };
  const obstacleWith = (own: Partial<GroupReport> | null) => {
    const view = { replicas: 3, nodes: [viewNode(3, own, membersOf([]))] };
    return findObstacle(3, new CatchUp(3), { catalog, view, groups: groupsOf(view) })?.groups;
  };
  assert.deepEqual(obstacleWith(null), [2]);
  assert.deepEqual(obstacleWith({ group: 2, role: "fetching", membership: NO_MEMBERSHIP }), [2]);
});
