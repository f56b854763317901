import assert from "node:assert/strict";
import { test } from "node:test";
import { CatchUp } from "@quorate/cluster";
import { groupsOf, NO_MEMBERSHIP } from "@quorate/placement";
import { findObstacle } from "../../../../packages/cluster/src/admin/members/member-wait.ts";
import { catalogOf, nodeOf, nodeReportOf } from "../../fakes.ts";

test("the wait for a node goes on if the reports of the other members are late", () => {
  for (const groups of [[], [{ group: 2, role: "fetching", membership: NO_MEMBERSHIP }]]) {
    const view = { replicas: 3, nodes: [{ ...nodeOf(3), report: nodeReportOf(3, groups) }] } as never;
    const cluster = { catalog: catalogOf(1), view, groups: groupsOf(view) };
    assert.deepEqual(findObstacle(3, new CatchUp(3), cluster as never, "command")?.groups, [2]);
  }
});
