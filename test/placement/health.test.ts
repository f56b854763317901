import assert from "node:assert/strict";
import { test } from "node:test";
import { QuorateError } from "@quorate/base";
import { addHealth, healthReportCodec, plan } from "@quorate/placement";
import { HEALTHY } from "./healthy.ts";
import { ModelCluster } from "./model-cluster.ts";

const AVOIDS = { avoidsLeading: true };
const STALLED = { isDiskStalled: true };

/** Node 1 leads, and only node 2 is in the site of leaders. Nodes without `health` do not answer. */
const CASES = [
  { what: "the site of leaders takes over", health: {}, successors: [2] },
  { what: "the site of leaders waits while its node avoids leading", health: { 2: AVOIDS }, successors: [] },
  { what: "the site of leaders waits while its disk is stalled", health: { 2: STALLED }, successors: [] },
  { what: "a drain passes over a node that avoids leading", isDrained: true, health: { 2: AVOIDS }, successors: [3] },
  {
    what: "a drain takes such a node if no other can lead",
    isDrained: true,
    health: { 2: STALLED, 3: AVOIDS },
    successors: [3],
  },
];

for (const { what, isDrained = false, health, successors } of CASES)
  test(what, async () => {
    const cluster = new ModelCluster({ zones: ["", "", ""], groups: [{ bytes: 0, commandsPerSecond: 0 }] });
    for (const node of cluster.nodes) node.site = `site${node.node}`;
    cluster.sites = { leaders: ["site2"] };
    cluster.groups[0].leader = 1;
    cluster.nowMs += 120_000;
    if (isDrained) cluster.nodes[0].state = "drained";
    const view = await addHealth(cluster.view(), async (node) => {
      if (health[node] === undefined) throw new QuorateError("DEADLINE", "no answer", { outcome: "unknown" });
      return healthReportCodec.encode({ ...HEALTHY, ...health[node] });
    });
    assert.deepEqual(
      plan(view).steps.map(({ to }) => to),
      successors,
    );
  });
