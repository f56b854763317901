import assert from "node:assert/strict";
import { test } from "node:test";
import {
  bytesOf,
  chooseEvenCut,
  chooseMiddlePosition,
  countGroupsForNodes,
  forecastFor,
  planRanges,
  RANGE_LIMITS,
  sharingOf,
} from "@quorate/placement";
import { ALL_KEYS, hasKey, intersect, IntervalMap, KEYSPACE_MACHINE, tenantPrefix } from "@quorate/ranges";
import * as fc from "fast-check";

const machine = KEYSPACE_MACHINE;
const LIMITS = { ...RANGE_LIMITS, splitBytes: 256, mergeBytes: 64 };

function catalogOf(nodes: number, groups = 1) {
  return {
    nodes: Array.from({ length: nodes }, (_, index) => ({ node: index + 1, state: "up", keyed: [] })),
    inMainGroup: [],
    groups: Array.from({ length: groups }, () => ({})),
  };
}

/** Carries out the steps of the planner on keys of one byte each. All waits have passed. */
class IdleCluster {
  readonly #owners = new IntervalMap<number>((left, right) => (left === right ? left : undefined));
  readonly #keys: readonly string[];
  #groupCount = 1;

  constructor(tenants: readonly { name: number; bytes: number }[]) {
    const keysOf = ({ name, bytes }) => Array.from({ length: bytes }, (_, key) => tenantPrefix(`t${name}`, "") + key);
    this.#keys = tenants.flatMap(keysOf).sort();
    this.#owners.set(ALL_KEYS, 0);
  }

  /** Returns the sizes of the groups once the planner has no step left. */
  settle(nodes: number, limits: typeof LIMITS): number[] {
    const catalog = catalogOf(nodes);
    const counts = {
      groupsMin: 1,
      groupsForNodes: countGroupsForNodes(catalog),
      sharing: sharingOf(catalog, limits.splitBytes),
    };
    const idle = {
      nodes: [],
      cuts: [],
      groupsForNodesMs: Infinity,
      leadersOverloadedMs: -1,
      mayAddGroup: true,
      mayMove: () => true,
    };
    const seen = new Set<string>();
    for (;;) {
      const groups = Array.from({ length: this.#groupCount }, (_, group) => this.#describe(group, limits));
      const layout = groups
        .flatMap(({ ranges }) => (ranges.length > 0 ? JSON.stringify(ranges) : []))
        .sort()
        .join();
      assert.ok(!seen.has(layout), "a step has undone earlier ones");
      assert.ok(seen.add(layout).size < 60, "the steps do not end");
      const step = planRanges({ ...counts, ...idle, groups }, limits);
      if (step === null) return groups.map(bytesOf);
      if (step.kind === "split") this.#split(groups[step.from].ranges, step);
      else for (const span of step.order.spans) this.#owners.set(span, step.order.to);
    }
  }

  #split(ranges, { by, to, share = 1 / 2 }): void {
    const segments = ranges
      .flatMap((range) => this.#keysIn(range))
      .map((from) => ({ from, end: `${from}\0`, weight: 1 }));
    const end = by === "positions" ? chooseMiddlePosition(ranges) : chooseEvenCut(segments, true, share);
    const target = to ?? this.#groupCount++;
    for (const range of ranges) if (range.from < end) this.#owners.set(intersect(range, { from: "", end }), target);
  }

  #describe(group: number, { mergeBytes }: typeof LIMITS) {
    const ranges = this.#owners.all
      .filter(({ value }) => value === group)
      .map(({ from, end }) => {
        const keys = this.#keysIn({ from, end }).length;
        return { machine, from, end, keys, bytes: keys };
      });
    return {
      group,
      leader: group,
      ranges,
      commandsPerSecond: 0,
      quietMs: bytesOf({ ranges }) < mergeBytes ? Infinity : -1,
    };
  }

  #keysIn(span): string[] {
    return this.#keys.filter((key) => hasKey(span, key));
  }
}

test("as nodes come and go, the bytes are shared among them, and splits and merges never undo each other", async () => {
  const tenant = fc.record({ name: fc.nat(999), bytes: fc.nat(250) });
  const tenants = fc.uniqueArray(tenant, { minLength: 1, maxLength: 4, selector: ({ name }) => name });
  const nodeCounts = fc.array(fc.integer({ min: 3, max: 18 }), { minLength: 1, maxLength: 4 });
  await fc.assert(
    fc.property(tenants, nodeCounts, fc.constantFrom(16, 64, 1_000), (all, counts, mergeBytes) => {
      const cluster = new IdleCluster(all);
      for (const nodes of counts) {
        const sizes = cluster.settle(nodes, { ...LIMITS, mergeBytes });
        const wanted = Math.ceil((nodes - 1) / 3);
        const fair = sizes.reduce((sum, bytes) => sum + bytes, 0) / wanted;
        const isShared = sizes.filter((bytes) => bytes >= fair / 4).length >= wanted;
        assert.ok(
          isShared || Math.max(...sizes) <= Math.max(64, fair),
          `${nodes} nodes have groups of ${sizes.join()}`,
        );
      }
    }),
    { numRuns: 200 },
  );
});

for (const { what, nodes, sizes, addsGroups = true, kind } of [
  { what: "a cluster without groups", nodes: 4, sizes: [], kind: "no-groups" },
  { what: "a third node", nodes: 3, sizes: [150], kind: "replicas" },
  { what: "a fourth node", nodes: 4, sizes: [150], kind: "shifts" },
  { what: "a fourth node with little data", nodes: 4, sizes: [60], kind: "small" },
  { what: "a fifth node", nodes: 5, sizes: [150], kind: "bytes" },
  { what: "a fifth node with little data", nodes: 5, sizes: [60], kind: "small" },
  { what: "a sixth node with little data", nodes: 6, sizes: [60], kind: "positions" },
  { what: "a sixth node after a split", nodes: 6, sizes: [75, 75], kind: "replicas" },
  { what: "a cluster that began with its data in one of two groups", nodes: 6, sizes: [150, 0], kind: "bytes" },
  { what: "a fixed number of groups", nodes: 6, sizes: [150], addsGroups: false, kind: "chosen-groups" },
])
  test(`the forecast for ${what} is "${kind}"`, () => {
    const groups = sizes.map((bytes, group) => ({ group, ranges: [{ machine, ...ALL_KEYS, keys: bytes, bytes }] }));
    assert.equal(
      forecastFor(nodes, { catalog: catalogOf(nodes, sizes.length), groups }, { ...LIMITS, addsGroups }).kind,
      kind,
    );
  });
