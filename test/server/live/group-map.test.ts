import assert from "node:assert/strict";
import { test } from "node:test";
import { NO_MEMBERSHIP } from "@quorate/placement";
import { describeGroup, describeRow, type MappedNode, mapGroups } from "../../../packages/server/page/group-map.ts";
import { toLiveReplicas } from "../../../packages/cluster/src/groups/live-replicas.ts";
import { ModelCluster } from "../../placement/model-cluster.ts";

/** Returns what the page gets from the nodes of a cluster. */
function observe(cluster: ModelCluster): readonly MappedNode[] {
  return cluster.view().nodes.map(({ node, report }) => {
    return { id: node, answers: report !== null, replicas: report === null ? [] : toLiveReplicas(report) };
  });
}

const LOAD = { bytes: 100e6, commandsPerSecond: 10 };

test("a cluster with one group has no map", () => {
  const cluster = new ModelCluster({ zones: ["", "", ""], groups: [LOAD], firstGroup: 1 });
  assert.deepEqual(mapGroups(observe(cluster)), []);
});

test("the map shows leaders, dead nodes, and how much of a replica has arrived", () => {
  const cluster = new ModelCluster({ zones: ["", "", "", "", ""], groups: [LOAD, LOAD, LOAD], copiedPerMs: 1_000 });
  const kinds = (): readonly string[] =>
    mapGroups(observe(cluster)).map(({ cells }) => cells.map(({ kind }) => kind).join(" "));
  assert.deepEqual(kinds(), [
    "leads none none",
    "follows leads none",
    "follows follows leads",
    "none follows follows",
    "none none follows",
  ]);
  cluster.stop(cluster.nodes[4]!);
  cluster.pass(1_000);
  assert.equal(kinds()[4], "none none lost");
  cluster.pass(400_000);
  cluster.control(30_000);
  const rows = mapGroups(observe(cluster));
  const arriving = rows.find(({ cells }) => cells[2]!.kind === "arrives")!;
  assert.equal(arriving.cells[2]!.arrived, 0.3);
  assert.match(describeRow(arriving), /^Node \d leads \d groups, and follows in \d\. 1 more replicas get their data$/u);
  assert.equal(describeRow(rows[4]!), "Node 5 does not answer, and has replicas of 1 groups");
  assert.match(
    describeGroup(rows, 4),
    /^Group 4: node 3 leads, node \d has 30 % of the data, node 4 follows, node 5 does not answer\.$/u,
  );
});

test("a replica that waits for a snapshot is shown as arriving, and a removed one is not shown", () => {
  const report = new ModelCluster({ zones: [""], groups: [LOAD, LOAD, LOAD], replicas: 1 }).view().nodes[0]!.report!;
  const [first, second, third] = report.groups;
  const replicas = toLiveReplicas({
    ...report,
    groups: [first!, { ...second!, role: "fetching", membership: NO_MEMBERSHIP }, { ...third!, role: "removed" }],
  });
  assert.deepEqual(replicas, [
    { group: 2, leads: true, arrived: 1, members: [1] },
    { group: 3, leads: false, arrived: 0, members: [] },
  ]);
});
