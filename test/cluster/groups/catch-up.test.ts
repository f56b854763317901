import assert from "node:assert/strict";
import { test } from "node:test";
import { CatchUp } from "@quorate/cluster";
import { diskOf, membershipOf, nodeOf, nodeReportOf } from "../fakes.ts";

/** Node 1 leads `group`, and has 20 slots. `own` changes the report of node 3, whose progress is in question. */
function viewOf({ group = 2, voters = [1, 2, 3], nonVoters = [] as number[], own = {}, leader = {} }) {
  const membership = membershipOf(voters, { nonVoters: nonVoters.map((node) => ({ ...diskOf(node), zone: 0 })) });
  const replicas = { 1: { role: "leader", ...leader }, 3: own };
  const reportOf = (node: number) =>
    nodeReportOf(node, [
      { group: 9, role: "stopped", chosenTo: 0 },
      { group, membership, ...replicas[node] },
    ]);
  return { replicas: 3, nodes: [1, 2, 3, 4].map((node) => ({ ...nodeOf(node), report: reportOf(node) })) } as never;
}

test("a node has caught up when each group that needs it has a leader, and a complete replica on it", () => {
  const behind = { chosenTo: 19 };
  for (const [setup, isComplete] of [
    [{}, true],
    [{ own: behind }, false],
    [{ own: { canVote: false } }, false],
    [{ leader: { role: "follower" } }, false],
    [{ voters: [1, 2, 4] }, true],
    [{ voters: [1, 2] }, false],
    [{ voters: [1, 2, 4], nonVoters: [3], own: behind }, true],
    [{ voters: [1, 2], nonVoters: [3] }, false],
    [{ group: 1, voters: [1, 2, 4], nonVoters: [3], own: behind }, false],
  ] as const)
    assert.equal(new CatchUp(3).findIncomplete(viewOf(setup as never)).length === 0, isComplete, JSON.stringify(setup));
});

test("while clients write, a replica need only reach what its leader had at the first look", () => {
  const catchUp = new CatchUp(3);
  assert.equal(catchUp.findIncomplete(viewOf({ own: { chosenTo: 19 } })).length, 1);
  assert.equal(catchUp.findIncomplete(viewOf({ leader: { chosenTo: 25 } })).length, 0);
});
