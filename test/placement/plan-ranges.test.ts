import assert from "node:assert/strict";
import { test } from "node:test";
import {
  bytesOf,
  chooseCut,
  chooseShare,
  countPositions,
  type ClosedGroup,
  planRanges,
  planRepair,
  RANGE_LIMITS,
  type RangePlanView,
} from "@quorate/placement";
import { covers, hasKey, initialHints, IntervalMap, KEYSPACE_MACHINE, tenantOf, tenantPrefix } from "@quorate/ranges";
import * as fc from "fast-check";

const limits = { ...RANGE_LIMITS, splitBytes: 256, mergeBytes: 64 };
const TENANT = tenantPrefix("orders", "");
const NO_RECEIPTS = { receipts: [], marks: [], keptSlices: [], mayLackReceipts: false };
const BOUNDS = ["", "0001/", ...["a", "b", "c", "d"].map((key) => TENANT + key), "ffff/", "~"];
const pieces = fc.array(fc.record({ owner: fc.nat(5), bytes: fc.constantFrom(0, 5, 20, 100, 300) }), {
  minLength: 7,
  maxLength: 7,
});

function viewOf(
  owners: IntervalMap<{ owner: number; bytes: number }>,
  groupsMin: number,
  cutKeys: readonly string[],
): RangePlanView {
  const groups = [0, 1, 2, 3, 4, 5].map((owner) => {
    const ranges = owners.all
      .filter(({ value }) => value.owner === owner)
      .map(({ from, end, value: { bytes } }) => ({ machine: KEYSPACE_MACHINE, from, end, bytes, keys: bytes }));
    const quietMs = bytesOf({ ranges }) < limits.mergeBytes ? limits.mergeAfterMs : -1;
    return { group: owner + 2, leader: owner % 3, ranges, commandsPerSecond: 0, quietMs, isResting: false };
  });
  const cuts = cutKeys.map((key) => ({ machine: KEYSPACE_MACHINE, key }));
  return {
    groups,
    nodes: [],
    mayAddGroup: true,
    groupsMin,
    groupsForNodes: 1,
    groupsForNodesMs: 0,
    cuts,
    mayMove: () => true,
  };
}

function ownersOf(all: readonly { owner: number; bytes: number }[]): IntervalMap<{ owner: number; bytes: number }> {
  const owners = new IntervalMap<{ owner: number; bytes: number }>((left, right) =>
    left.owner === right.owner ? { ...left, bytes: left.bytes + right.bytes } : undefined,
  );
  for (const [index, piece] of all.entries()) owners.set({ from: BOUNDS[index]!, end: BOUNDS[index + 1]! }, piece);
  return owners;
}

test("the largest group above the limit splits, into a nearly empty group or a new one, if its keys may move", async () => {
  await fc.assert(
    fc.property(pieces, (all) => {
      const view = viewOf(ownersOf(all), 1, []);
      const sizes = view.groups.map(bytesOf);
      const step = planRanges(view, limits);
      assert.equal(
        planRanges({ ...view, mayMove: (name) => name !== KEYSPACE_MACHINE }, limits)?.kind === "split",
        false,
      );
      assert.equal(step?.kind === "split", Math.max(...sizes) > 256);
      if (step?.kind !== "split") return;
      assert.equal(sizes[step.from - 2], Math.max(...sizes));
      assert.ok(step.to === null ? Math.min(...sizes) > 64 : sizes[step.to - 2]! <= 64);
    }),
  );
});

test("merges end, keep manual cuts and the least number of groups, and cause no split", async () => {
  const small = pieces.map((all) => all.map((piece) => ({ ...piece, bytes: piece.bytes % 30 })));
  await fc.assert(
    fc.property(
      small,
      fc.integer({ min: 1, max: 4 }),
      fc.subarray(BOUNDS.slice(1, -1), { maxLength: 2 }),
      (all, groupsMin, keys) => {
        const owners = ownersOf(all);
        const cuts = keys.filter((key) => owners.find(key)!.from === key);
        const count = (): number =>
          new Set(owners.all.filter((span) => countPositions([span]) > 0).map(({ value }) => value.owner)).size;
        const floor = Math.min(count(), groupsMin);
        for (let steps = 0; ; steps++) {
          const step = planRanges(viewOf(owners, groupsMin, cuts), limits);
          if (step === null) return;
          assert.ok(step.kind === "move" && steps < 20);
          for (const span of step.order.spans) {
            const old = owners.find(span.from)!;
            assert.ok(covers(old, span) && old.value.owner === step.order.from - 2);
            owners.set(old, { ...old.value, bytes: 0 });
            owners.set(span, { owner: step.order.to - 2, bytes: old.value.bytes });
          }
          assert.ok(count() >= floor && cuts.every((key) => owners.find(key)!.from === key));
        }
      },
    ),
    { numRuns: 500 },
  );
});

test("load splits a group only if it dominates a node that is long overloaded, and another node is idle", () => {
  const base = viewOf(ownersOf(Array.from({ length: 7 }, (_, index) => ({ owner: index % 6, bytes: 70 }))), 6, []);
  const plan = (rates: number[], overloadedMs: number, busyPercent: number): unknown => {
    const groups = base.groups.map((group, index) => ({ ...group, leader: 0, commandsPerSecond: rates[index] ?? 0 }));
    const nodes = [
      { node: 0, busyPercent: 90, overloadedMs },
      { node: 1, busyPercent, overloadedMs: -1 },
    ];
    return planRanges({ ...base, groups, nodes }, limits);
  };
  assert.deepEqual(plan([9_000, 500], 60_000, 20), { kind: "split", from: 2, to: null, by: "load" });
  assert.equal(plan([9_000, 500], 59_000, 20), null);
  assert.equal(plan([9_000, 500], 60_000, 50), null);
  assert.equal(plan([5_000, 5_000, 5_000], 60_000, 20), null);
});

test("a cut leaves weight on both sides, and is inside a tenant only if that has half of it", async () => {
  const key = fc
    .tuple(fc.constantFrom("ann", "ben", "cy"), fc.constantFrom("a", "b", "c", "d", "e"))
    .map(([tenant, name]) => tenantPrefix("mail", tenant) + name);
  await fc.assert(
    fc.property(
      fc.uniqueArray(fc.tuple(key, fc.integer({ min: 1, max: 9 })), { minLength: 2, selector: ([from]) => from }),
      (weights) => {
        const segments = weights
          .map(([from, weight]) => ({ from, end: `${from}\0`, weight }))
          .sort((one, other) => (one.from < other.from ? -1 : 1));
        const sum = (holds: (from: string) => boolean): number =>
          segments.reduce((all, { from, weight }) => all + (holds(from) ? weight : 0), 0);
        const cut = chooseCut(segments, true)!;
        assert.ok(sum((from) => from < cut) > 0 && sum((from) => from >= cut) > 0);
        const tenant = tenantOf(cut);
        if (tenant !== null && cut > tenant.from) assert.ok(2 * sum((from) => hasKey(tenant, from)) >= sum(() => true));
      },
    ),
  );
});

test("a group of any size splits into parts that need no further split", () => {
  assert.equal(chooseShare(257, 256), 1 / 2);
  for (let bytes = 257; bytes < 5_000; bytes += 97) {
    const segments = Array.from({ length: 64 }, (_, index) => `${TENANT}${100 + index}`).map((from) => ({
      from,
      end: `${from}\0`,
      weight: bytes / 64,
    }));
    const cut = chooseCut(segments, true, chooseShare(bytes, 256))!;
    const given = (segments.filter(({ from }) => from < cut).length * bytes) / 64;
    assert.ok(given > 100 && given <= 256, `${given} of ${bytes}`);
  }
});

test("after any cut of the logs of moves, a repair gives each key to its newest copy, and all forwards lead there", async () => {
  const move = fc.record({ piece: fc.nat(6), to: fc.nat(3) });
  await fc.assert(
    fc.property(
      fc.array(move, { maxLength: 8 }),
      fc.array(fc.nat(9), { minLength: 4, maxLength: 4 }),
      (moves, kept) => {
        // The log of each group: what it says about a span from each revision on.
        const logs: { span; state; group: number; revision: number; at: number }[][] = [[], [], [], []];
        logs[0]!.push({ span: initialHints(1)[0]!, state: "owned", group: 2, revision: 1, at: 1 });
        const owner = BOUNDS.map(() => 0);
        let at = 1;
        for (const { piece, to } of moves) {
          const [from, span] = [owner[piece]!, { from: BOUNDS[piece]!, end: BOUNDS[piece + 1]! }];
          if (from === to) continue;
          logs[from]!.push({ span, state: "leaving", group: to + 2, revision: ++at, at });
          logs[to]!.push({ span, state: "owned", group: to + 2, revision: ++at, at });
          logs[from]!.push({ span, state: "forwarded", group: to + 2, revision: at, at: ++at });
          owner[piece] = to;
        }
        const maps = logs.map(() => new IntervalMap<(typeof logs)[0][0]>());
        const groups = logs.map((log, index): ClosedGroup => {
          const entries = log.slice(0, kept[index]);
          for (const entry of entries) maps[index]!.set(entry.span, entry);
          const places = maps[index]!.all.map(({ from, end, value }) => ({ ...value, span: { from, end } }));
          const lastRevision = entries.at(-1)?.at ?? 0;
          return {
            group: index + 2,
            closedAt: 1,
            lastRevision,
            mayLackEntries: true,
            places: new Map([["m", places]]),
            intents: [],
            outcomes: [],
            ...NO_RECEIPTS,
          };
        });
        const { plan, report } = planRepair(groups, 1, null);
        for (const key of BOUNDS.slice(0, -1)) {
          const before = maps.map((map) => map.find(key)?.value);
          const after = before.map(
            (entry, index) => plan.groups[index]!.assignments.find((span) => hasKey(span, key))?.group ?? entry?.group,
          );
          const copies = before.filter((entry) => entry !== undefined && entry.state !== "forwarded");
          assert.ok(
            after.every((group) => group === undefined || group === after[0]) && after[after[0]! - 2] === after[0],
          );
          if (copies.length > 0) assert.equal(before[after[0]! - 2]!.at, Math.max(...copies.map((copy) => copy!.at)));
          else assert.ok(report.spans.some((span) => hasKey(span, key) && span.owners.length === 0));
        }
      },
    ),
    { numRuns: 500 },
  );
});

test("a repair commits the intents that some group has decided, and no others", () => {
  const intent = (id: string) => ({
    attempt: { id, coordinator: 3, beganAt: 1, patienceMs: 1 },
    revision: 2,
    slice: null,
  });
  const group = { closedAt: 9, lastRevision: 8, mayLackEntries: false, places: new Map(), intents: [], outcomes: [] };
  const participant = { ...group, ...NO_RECEIPTS, group: 2, intents: [intent("a"), intent("b")] };
  const { plan } = planRepair(
    [participant, { ...group, ...NO_RECEIPTS, group: 3, outcomes: [{ id: "b", revision: 7, participants: [2] }] }],
    2,
    null,
  );
  assert.deepEqual(plan.groups[0]!.commits, [{ id: "b", committedAt: 7 }]);
});
