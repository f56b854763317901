import assert from "node:assert/strict";
import { test } from "node:test";
import { toLiveReplicas } from "../../../packages/cluster/src/groups/live-replicas.ts";
import { nodeReportOf } from "../fakes.ts";

test("the live page shows running and arriving replicas, and the members of those that lead", () => {
  const groups = [
    { role: "leader" },
    { group: 2, role: "fetching" },
    { group: 3, role: "removed", arriving: [1, 3] },
    { group: 4, role: "removed" },
    { group: 5, role: "stopped" },
  ];
  assert.deepEqual(toLiveReplicas(nodeReportOf(1, groups)), [
    { group: 1, leads: true, arrived: 1, members: [1, 2, 3] },
    { group: 2, leads: false, arrived: 0, members: [] },
    { group: 3, leads: false, arrived: 0.33, members: [] },
  ]);
  assert.deepEqual(toLiveReplicas(nodeReportOf(1, [groups[0]!, groups[4]!])), []);
});
