import assert from "node:assert/strict";
import { test } from "node:test";
import { electionPriorities } from "../../../packages/cluster/src/groups/election-priorities.ts";

/** 60 groups, each on three of five nodes. */
const groups = Array.from({ length: 60 }, (_, index) => ({
  firstMembers: [0, 1, 2].map((offset) => ({ node: 1 + ((index + offset * (1 + (index % 2))) % 5), incarnation: 1 })),
}));
const priorities = new Map([1, 2, 3, 4, 5].map((node) => [node, electionPriorities(groups, node)]));

test("each group has one node with the highest priority and one deputy, both of them members", () => {
  for (const [index, { firstMembers }] of groups.entries()) {
    const ofMembers = firstMembers.map(({ node }) => priorities.get(node)![index]);
    assert.deepEqual(new Set(ofMembers), new Set([0, 4, 7]));
  }
});

test("every node is to lead as many groups as the others, and the groups of a dead node are shared", () => {
  const preferredBy = (node: number, priority: number): number[] =>
    [...groups.keys()].filter((index) => priorities.get(node)![index] === priority);
  for (const node of priorities.keys()) {
    const led = preferredBy(node, 7);
    assert.equal(led.length, 12);
    for (const other of priorities.keys()) {
      const inherited = preferredBy(other, 4).filter((index) => led.includes(index));
      assert.ok(inherited.length <= 6, `node ${other} gets ${inherited.length} of the 12 groups of node ${node}`);
    }
  }
});
