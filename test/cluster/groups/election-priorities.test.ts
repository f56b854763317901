import assert from "node:assert/strict";
import { test } from "node:test";
import { electionPriorities } from "../../../packages/cluster/src/groups/election-priorities.ts";
import { catalogOf, diskOf } from "../fakes.ts";

test("the nodes take turns at leading, and the others share the groups of each as its deputies", () => {
  assert.deepEqual(
    [1, 2, 3].map((node) => electionPriorities(catalogOf(6).groups, node).join("")),
    ["744700", "470074", "007447"],
  );
  assert.deepEqual(electionPriorities([{ firstMembers: [diskOf(1)] }], 1), [7]);
});
