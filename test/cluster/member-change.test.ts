import assert from "node:assert/strict";
import { test } from "node:test";
import type { Members } from "@quorate/paxos";
import { changeMembers } from "../../packages/cluster/src/member-change.ts";
import { callback, fakeReplica, membershipOf } from "./fakes.ts";

const DOWN = { state: "idle" };
const NEW_DISK = { incarnation: 8 };

/** Sends an order to node 1 of the voters 1 to 3. Returns the new voters as `node.incarnation`, or the refusal. */
function order(words: string, changedPeers: Record<number, object>, role = "leader"): string {
  const [action, node, flag] = words.split(" ");
  const voters = [1, 2, 3].map((each) => ({ node: each, incarnation: 7, zone: 0 }));
  const peers = [2, 3, 4].map((each) => ({ node: each, incarnation: 7, state: "open", ...changedPeers[each] }));
  let outcome = "";
  const replica = {
    state: () => ({ role, leader: 2, membership: { slot: 9, members: { voters, nonVoters: [] } } }),
    changeMembers: (members: Members) =>
      (outcome = members.voters.map((voter) => `${voter.node}.${voter.incarnation}`).join(" ")),
  };
  const change = { action, node: Number(node), force: flag === "--force" };
  changeMembers(1, replica as never, peers as never, change as never, (error) => {
    outcome = error === null ? "unchanged" : `${error.code}: ${error.message}`;
  });
  return outcome;
}

test("a change of members begins only if a majority of the new voters answers, this node included", () => {
  for (const [words, peers, expected] of [
    ["remove 3", {}, /^1.7 2.7$/],
    ["remove 3", { 3: DOWN }, /^1.7 2.7$/],
    ["remove 1", {}, /^2.7 3.7$/],
    ["remove 3", { 2: DOWN }, /^BAD_OPTION: 2 voters would remain, but there is no answer now from node 2,/],
    ["remove 3", { 2: NEW_DISK }, /no answer now from node 2,/],
    ["remove 3 --force", { 2: DOWN }, /^1.7 2.7$/],
    ["remove 4", {}, /^BAD_OPTION: node 4 is not a member/],
    ["add 4", { 2: DOWN }, /^1.7 2.7 3.7 4.7$/],
    ["add 4", { 2: DOWN, 3: DOWN }, /^BAD_OPTION: 4 voters would remain/],
    ["add 4 --force", { 2: DOWN, 3: DOWN }, /^1.7 2.7 3.7 4.7$/],
    ["add 4 --force", { 4: DOWN }, /^NO_REPLICA: node 4 does not answer/],
    ["add 4", { 4: { incarnation: 0 } }, /^NO_REPLICA: node 4 does not answer/],
    ["add 5", {}, /^NO_REPLICA: node 5 does not answer/],
    ["add 1", {}, /^unchanged$/],
    ["add 2", {}, /^unchanged$/],
    ["add 2", { 2: NEW_DISK, 3: DOWN }, /^1.7 2.8 3.7$/],
    ["add 2", { 2: { hasRival: true } }, /^NO_REPLICA: node 2 runs on two machines/],
  ] as const)
    assert.match(order(words, peers), expected, `${words}, with ${JSON.stringify(peers)}`);
  assert.match(order("add 4", {}, "follower"), /^NO_LEADER: ask node 2/);
});

test("a non-voter can be removed, any node passes a transfer on, and a node that starts refuses", () => {
  const [done, calls] = [callback(), [] as unknown[]];
  const replica = Object.assign(
    fakeReplica({ membership: membershipOf([1], { nonVoters: [{ node: 4 }, { node: 5 }] }) }),
    {
      changeMembers: ({ nonVoters }: Members) => calls.push(nonVoters),
      transferTo: (node: number) => calls.push(node),
    },
  );
  changeMembers(1, replica as never, [], { action: "remove", node: 4, force: false }, done);
  replica.set({ role: "follower" });
  changeMembers(1, replica as never, [], { action: "transfer", node: 2, force: false }, done);
  changeMembers(1, null, [], { action: "transfer", node: 2, force: false }, done);
  assert.deepEqual([calls, done.codes], [[[{ node: 5 }], 2], ["NOT_FORMED"]]);
});
