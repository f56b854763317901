import assert from "node:assert/strict";
import { test } from "node:test";
import { checkMembers, type Member } from "@quorate/paxos";
import { type GroupReport, plan, type Step, type View, type ViewedNode } from "@quorate/placement";
import * as fc from "fast-check";
import { IS_ABRIDGED } from "../abridged.ts";
import { diskOf } from "./model-cluster.ts";
import { randomView } from "./random-view.ts";

const VIEWS = { numRuns: IS_ABRIDGED ? 250 : 1_000 };

function nodeOf(view: View, node: number): ViewedNode {
  return view.nodes.find((each) => each.node === node)!;
}

function replicaOf(view: View, node: number, group: number): GroupReport | undefined {
  return nodeOf(view, node).report?.groups.find((each) => each.group === group);
}

/** Returns the report of the leader with the latest membership. A deposed leader may be the only one that reports. */
function leaderOf(view: View, group: number): GroupReport {
  const replicas = view.nodes.flatMap(({ node }) => replicaOf(view, node, group) ?? []);
  const slot = Math.max(...replicas.map(({ membership }) => membership.slot));
  return replicas.find(({ role, membership }) => role === "leader" && membership.slot === slot)!;
}

function hasCaughtUp(view: View, { node, incarnation }: Member, group: number): boolean {
  const replica = replicaOf(view, node, group);
  const leader = leaderOf(view, group);
  return (
    nodeOf(view, node).report?.incarnation === incarnation &&
    replica !== undefined &&
    leader.chosenTo - replica.chosenTo < 1_000
  );
}

function without(members: readonly Member[], others: readonly Member[]): readonly Member[] {
  return members.filter((member) => !others.some((other) => diskOf(other) === diskOf(member)));
}

test("the same view gives the same plan, whatever the order of its parts", async () => {
  await fc.assert(
    fc.property(randomView, (view) => {
      const reversed = view.nodes.toReversed().map((node) => {
        if (node.report === null) return node;
        const { silences, groups } = node.report;
        return { ...node, report: { ...node.report, silences: silences.toReversed(), groups: groups.toReversed() } };
      });
      assert.deepEqual(plan({ ...view, nodes: reversed }), plan(view));
    }),
    VIEWS,
  );
});

test("a group gets at most one step, which names the membership in force and says why", async () => {
  await fc.assert(
    fc.property(randomView, (view) => {
      const { steps } = plan(view);
      assert.equal(new Set(steps.map(({ group }) => group)).size, steps.length);
      for (const { group, leader, slot, why } of steps) {
        assert.equal(slot, leaderOf(view, group).membership.slot);
        assert.equal(replicaOf(view, leader, group)!.role, "leader");
        assert.ok(why.length > 10);
      }
    }),
    VIEWS,
  );
});

/** Checks a membership change, and returns the nodes that get a new replica. */
function checkChange(view: View, { group, why, target }: Extract<Step, { kind: "change" }>): readonly number[] {
  const { members } = leaderOf(view, group).membership;
  assert.equal(checkMembers(target), null);
  const newVoters = without(target.voters, members.voters);
  for (const voter of newVoters) {
    assert.equal(without([voter], members.nonVoters).length, 0, "a new voter was a non-voter before");
    assert.ok(hasCaughtUp(view, voter, group), "a new voter has caught up");
  }
  const gone = without(members.voters, target.voters);
  const isLost = gone.every(({ node, incarnation }) => nodeOf(view, node).incarnation !== incarnation);
  const hasSurplus = target.voters.length >= view.replicas;
  assert.ok(gone.length <= newVoters.length || isLost || hasSurplus, `a voter is replaced, not only removed: ${why}`);
  const newMembers = without(target.nonVoters, [...members.nonVoters, ...members.voters]);
  for (const { node, incarnation } of newMembers) {
    const { state, report, ...registered } = nodeOf(view, node);
    assert.deepEqual([state, report?.diskFull, report?.machines[0]!.versionMax], ["up", false, 2]);
    assert.equal(registered.incarnation, incarnation);
  }
  return newMembers.map(({ node }) => node);
}

test("no step removes a voter before its replacement has caught up, or overloads a node", async () => {
  await fc.assert(
    fc.property(randomView, (view) => {
      const arrivals = plan(view).steps.flatMap((step) => (step.kind === "change" ? checkChange(view, step) : []));
      for (const node of arrivals) assert.ok(arrivals.filter((other) => other === node).length <= 2);
    }),
    VIEWS,
  );
});

test("leadership passes only to a voter that has caught up", async () => {
  await fc.assert(
    fc.property(randomView, (view) => {
      for (const step of plan(view).steps) {
        if (step.kind !== "hand-over") continue;
        const { membership } = leaderOf(view, step.group);
        const successor = membership.members.voters.find(({ node }) => node === step.to);
        assert.ok(successor !== undefined && hasCaughtUp(view, successor, step.group));
        assert.notEqual(step.leader, step.to);
      }
    }),
    VIEWS,
  );
});
