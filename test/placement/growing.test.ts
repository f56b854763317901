import assert from "node:assert/strict";
import { test } from "node:test";
import { groupsOf, plan, showNote } from "@quorate/placement";
import { ControlledCluster } from "./controlled-cluster.ts";
import { ModelCluster } from "./model-cluster.ts";

const emptyGroups = (length: number) => Array.from({ length }, () => ({ bytes: 1_000, commandsPerSecond: 0 }));

test("a keyed group wants a voter on each node that stays, up to three", () => {
  const model = new ModelCluster({ zones: [""], groups: emptyGroups(2), firstGroup: 1 });
  const wanted = () => groupsOf(model.view()).map(({ wantedVoters }) => wantedVoters);
  assert.deepEqual(wanted(), [1, 1]);
  const second = model.join();
  assert.deepEqual(wanted(), [1, 2]);
  second.state = "leaving";
  assert.deepEqual(wanted(), [1, 1]);
  for (let count = 0; count < 3; count++) model.stop(model.join());
  assert.deepEqual(wanted(), [1, 3]);
});

test("the plan says why a group that lacks voters gets none", () => {
  const model = new ModelCluster({ zones: [""], groups: emptyGroups(3), firstGroup: 1 });
  model.join();
  model.join();
  const { steps, notes } = plan(model.view());
  assert.deepEqual(steps, []);
  assert.deepEqual(notes.map(showNote), [
    "Groups 2, 3: only 1 of 3 copies exist, and no node can take another one yet",
  ]);
});

test("new voters of the main group get copies at once, without a pause between the rounds", async () => {
  const cluster = new ControlledCluster({ zones: [""], groups: emptyGroups(33), firstGroup: 1 });
  const { model } = cluster;
  const main = model.groups[0]!;
  const added = [model.join(), model.join()].map((node) => model.memberOf(node));
  main.members = { ...main.members, voters: [...main.members.voters, ...added] };
  for (const { node, incarnation } of added) main.copied.set(`${node}/${incarnation}`, main.bytes);
  // A round takes a second in this model. With the usual pause, the copies would take 160 s.
  await cluster.run(50_000);
  assert.deepEqual(new Set(model.groups.map(({ members }) => members.voters.length)), new Set([3]));
});
