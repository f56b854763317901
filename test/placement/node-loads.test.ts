import assert from "node:assert/strict";
import { test } from "node:test";
import { planRanges, RANGE_LIMITS } from "@quorate/placement";
import { ALL_KEYS, KEYSPACE_MACHINE } from "@quorate/ranges";
import * as fc from "fast-check";

const LIMITS = { ...RANGE_LIMITS, splitBytes: Infinity, mergeBytes: 250 };
const BYTES_MIN = 250;

interface Group {
  readonly voters: readonly number[];
  bytes: number;
}

interface Cluster {
  readonly groups: Group[];
  /** One for each node. */
  readonly zones: readonly string[];
  readonly fullNodes?: readonly number[];
}

const nodesOf = ({ zones }: Cluster): number[] => zones.map((_, index) => index + 1);
const withoutZones = (count: number): string[] => Array.from({ length: count }, () => "");
const loadsOf = (cluster: Cluster): number[] =>
  nodesOf(cluster).map((node) =>
    cluster.groups.reduce((sum, { voters, bytes }) => sum + (voters.includes(node) ? bytes : 0), 0),
  );

function layoutOf(cluster: Cluster) {
  const { groups, zones, fullNodes = [] } = cluster;
  const healthy = nodesOf(cluster)
    .filter((node) => !fullNodes.includes(node))
    .map((node) => ({ node, incarnation: 1, zone: zones[node - 1]! }));
  const voters = new Map(groups.map((group, index) => [index, group.voters]));
  return { nodes: nodesOf(cluster), healthy, voters, isSettled: true };
}

function viewOf(cluster: Cluster) {
  const groups = cluster.groups.map(({ bytes }, group) => ({
    group,
    leader: 1,
    ranges: bytes === 0 ? [] : [{ machine: KEYSPACE_MACHINE, ...ALL_KEYS, keys: 100, bytes }],
    commandsPerSecond: 0,
    quietMs: bytes < LIMITS.mergeBytes ? Infinity : -1,
  }));
  const idle = { nodes: [], cuts: [], groupsForNodesMs: Infinity, leadersOverloadedMs: -1, mayMove: () => true };
  const counts = { groupsMin: 1, groupsForNodes: 1, sharing: { groups: 1, bytesMin: BYTES_MIN }, mayAddGroup: true };
  return { ...idle, ...counts, groups, layout: layoutOf(cluster) };
}

/** Carries out the steps of the planner, with no help from the placement. Each cut misses its share by `error`. */
function settle(cluster: Cluster, error: number = 1): void {
  const { groups } = cluster;
  for (let count = 0; count < 200; count++) {
    const step = planRanges(viewOf(cluster), LIMITS);
    if (step === null) return;
    const { from, to } = step.kind === "split" ? step : step.order;
    if (to === null) groups.push({ voters: step.newVoters, bytes: 0 });
    else {
      const bytes = groups[from]!.bytes * (step.kind === "split" ? error * step.share : 1);
      groups[from]!.bytes -= bytes;
      groups[to]!.bytes += bytes;
    }
  }
  assert.fail("the steps do not end");
}

test("as a cluster grows, no node keeps a quarter more than the mean, and the moves end", async () => {
  const additions = fc.array(fc.integer({ min: 1, max: 4 }), { minLength: 1, maxLength: 4 });
  const errors = fc.integer({ min: 50, max: 150 }).map((percent) => percent / 100);
  await fc.assert(
    fc.property(fc.integer({ min: BYTES_MIN + 1, max: 5_000 }), additions, errors, (bytes, added, error) => {
      const groups = [{ voters: [1, 2, 3], bytes }];
      let nodes = 3;
      for (const count of added) {
        nodes += count;
        const cluster = { groups, zones: withoutZones(nodes) };
        settle(cluster, error);
        const loads = loadsOf(cluster);
        assert.ok(Math.max(...loads) < (1.25 * 3 * bytes) / nodes, `the nodes have ${loads.map(Math.round).join()}`);
      }
    }),
    { numRuns: 100 },
  );
});

for (const { what, bytes = 1_000, loads, groupCount, ...given } of [
  { what: "a fourth node gets its share", zones: withoutZones(4), loads: [750, 750, 750, 750], groupCount: 4 },
  {
    what: "little data stays in one group",
    bytes: 200,
    zones: withoutZones(4),
    loads: [200, 200, 200, 0],
    groupCount: 1,
  },
  {
    what: "a full node gets nothing",
    zones: withoutZones(4),
    fullNodes: [4],
    loads: [1_000, 1_000, 1_000, 0],
    groupCount: 1,
  },
  {
    what: "the only node of a zone keeps all",
    zones: ["a", "b", "c", "c"],
    loads: [1_000, 1_000, 500, 500],
    groupCount: 2,
  },
])
  test(what, () => {
    const cluster = { ...given, groups: [{ voters: [1, 2, 3], bytes }] };
    settle(cluster);
    assert.deepEqual(loadsOf(cluster), loads);
    assert.equal(cluster.groups.length, groupCount);
  });

test("no shift begins while a node may be about to replace another, or while replicas move", () => {
  const view = viewOf({ groups: [{ voters: [1, 2, 3], bytes: 1_000 }], zones: withoutZones(4) });
  assert.notEqual(planRanges(view, LIMITS), null);
  assert.equal(planRanges({ ...view, groupsForNodesMs: LIMITS.mergeAfterMs - 1 }, LIMITS), null);
  assert.equal(planRanges({ ...view, layout: { ...view.layout, isSettled: false } }, LIMITS), null);
});
