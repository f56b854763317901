import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeCbor } from "@quorate/base";
import {
  type CatalogCommand,
  catalogMachine,
  type CatalogNode,
  type CatalogResult,
  type CatalogState,
  FIRST_MEMBER_COUNT,
  type NodeDisk,
  mapOfCatalog,
  type NodeState,
  REMOVED_MAX,
} from "@quorate/catalog";
import { listChecks as machineSuite } from "../../packages/quorate/src/machine-suite/index.ts";
import { FIRST_KEYED_GROUP, initialGroupMap, GROUPS_MAX } from "@quorate/ranges";
import * as fc from "fast-check";
import { generateValue } from "../../sim/src/world/generate-value.ts";
import { IS_ABRIDGED } from "../abridged.ts";

/** Applies commands to a catalog, one after the other. */
class Catalog {
  state: CatalogState = catalogMachine.reducer.initial;

  apply(command: CatalogCommand): CatalogResult {
    const at = { revision: 1, logTimeMs: 0, session: 1, version: 1 };
    const [state, result] = catalogMachine.reducer.apply(this.state, command, at);
    this.state = state;
    return result;
  }

  register(node: number, incarnation = 1, life = 1, zone = ""): CatalogResult {
    return this.apply({ kind: "register", node: { node, incarnation, life, zone, keyed: ["rooms"] } });
  }

  changeState(node: number, state: NodeState, incarnation = 1, life = 1): CatalogResult {
    return this.apply({ kind: "change-state", node, incarnation, life, state });
  }

  createGroups(count: number, nodes: readonly number[]): CatalogResult {
    const candidates = nodes.map((node) => ({ node, incarnation: 1 }));
    return this.apply({ kind: "create-groups", count, candidates, inMainGroup: [] });
  }
}

/** Commands are encoded, and only objects with a prototype can be. */
const plain = { noNullPrototype: true };
const node = fc.integer({ min: 1, max: 5 });
const identity = { node, incarnation: fc.integer({ min: 1, max: 2 }), life: fc.integer({ min: 1, max: 2 }) };
const state = fc.constantFrom<NodeState>("up", "drained", "leaving", "removed");
const command: fc.Arbitrary<CatalogCommand> = fc.oneof(
  {
    weight: 3,
    arbitrary: fc.record(
      {
        kind: fc.constant("register" as const),
        node: fc.record({ ...identity, zone: fc.constantFrom("", "a", "b"), keyed: fc.constant(["rooms"]) }, plain),
      },
      plain,
    ),
  },
  {
    weight: 1,
    arbitrary: fc.record(
      {
        kind: fc.constant("create-groups" as const),
        count: fc.integer({ min: 1, max: 9 }),
        candidates: fc.uniqueArray(fc.record({ node, incarnation: identity.incarnation }, plain), {
          minLength: 1,
          selector: (member) => member.node,
        }),
        inMainGroup: fc.subarray(["games", "rooms"]),
      },
      plain,
    ),
  },
  { weight: 3, arbitrary: fc.record({ kind: fc.constant("change-state" as const), ...identity, state }, plain) },
);

for (const { name, run } of machineSuite(catalogMachine, {
  command: (random) => generateValue(command, Math.floor(random() * 2 ** 31), 2).value_,
})) {
  test(name, run);
}

function isDisk(one: NodeDisk, other: NodeDisk): boolean {
  return one.node === other.node && one.incarnation === other.incarnation;
}

test("groups are created only once, and never change, no matter which nodes try it", async () => {
  await fc.assert(
    fc.property(fc.array(command, { maxLength: 60 }), (commands) => {
      const catalog = new Catalog();
      for (const each of commands) {
        const before = catalog.state;
        const result = catalog.apply(each);
        const { groups, inMainGroup } = catalog.state;
        if (before.groups.length > 0) assert.deepEqual([groups, inMainGroup], [before.groups, before.inMainGroup]);
        if (each.kind === "create-groups") assert.deepEqual(result, { kind: "groups", groups });
        else assert.equal(groups, before.groups);
      }
    }),
    { numRuns: IS_ABRIDGED ? 250 : 1_000 },
  );
});

test("a node has one disk that is not removed, and a removed disk never takes part again", async () => {
  await fc.assert(
    fc.property(fc.array(command, { maxLength: 60 }), (commands) => {
      const catalog = new Catalog();
      for (const each of commands) {
        const removed = catalog.state.nodes.filter((other) => other.state === "removed");
        const result = catalog.apply(each);
        const { nodes } = catalog.state;
        const present = nodes.filter((other) => other.state !== "removed").map((other) => other.node);
        assert.equal(new Set(present).size, present.length);
        for (const disk of removed) assert.ok(nodes.includes(disk));
        if (each.kind === "register")
          assert.deepEqual(result, { kind: "node", state: nodes.find((other) => isDisk(other, each.node))!.state });
      }
    }),
    { numRuns: IS_ABRIDGED ? 250 : 1_000 },
  );
});

/**
 * Returns how many groups each node is a first member of, and fails if a group uses a zone without
 * need.
 */
function groupsPerNode(zones: readonly string[], count: number): readonly number[] {
  const catalog = new Catalog();
  for (const [index, zone] of zones.entries()) catalog.register(index + 1, 1, 1, zone);
  const nodes = zones.map((_, index) => index + 1);
  const result = catalog.createGroups(count, nodes);
  assert.ok(result.kind === "groups" && result.groups.length === count);
  for (const { firstMembers } of result.groups) {
    assert.equal(new Set(firstMembers.map((member) => member.node)).size, Math.min(FIRST_MEMBER_COUNT, zones.length));
    const used = new Set(firstMembers.map((member) => zones[member.node - 1]));
    assert.equal(used.size, Math.min(firstMembers.length, new Set(zones).size));
  }
  return nodes.map(
    (each) => result.groups.filter(({ firstMembers }) => firstMembers.some((member) => member.node === each)).length,
  );
}

test("first members are in different zones if there are enough, and equal zones get equal shares", async () => {
  const equalZones = fc
    .tuple(fc.integer({ min: 1, max: 6 }), fc.integer({ min: 1, max: 4 }), fc.integer({ min: 1, max: 100 }))
    .map(([zones, each, count]) => ({
      zones: Array.from({ length: zones * each }, (_, index) => `zone ${index % zones}`),
      count,
    }));
  await fc.assert(
    fc.property(equalZones, ({ zones, count }) => {
      const groups = groupsPerNode(zones, count);
      assert.ok(Math.max(...groups) - Math.min(...groups) <= 1, groups.join(" "));
    }),
    { numRuns: IS_ABRIDGED ? 250 : 1_000 },
  );
});

test("first members are in different zones if there are enough, also if the zones have different sizes", async () => {
  const zones = fc.array(fc.constantFrom("a", "b", "c", "d", ""), { minLength: 1, maxLength: 12 });
  await fc.assert(
    fc.property(zones, fc.integer({ min: 1, max: 30 }), (each, count) => void groupsPerNode(each, count)),
  );
});

test("groups are not created with a node that has not registered this disk, or is leaving", () => {
  const catalog = new Catalog();
  for (const each of [1, 2, 3]) catalog.register(each);
  catalog.register(4, 7);
  catalog.changeState(3, "leaving");
  for (const nodes of [
    [1, 5],
    [1, 4],
    [1, 2, 3],
  ])
    assert.deepEqual(catalog.createGroups(4, nodes), { kind: "groups", groups: [] });
  assert.equal(mapOfCatalog(catalog.state, 9), null);
  catalog.createGroups(4, [1, 2]);
  assert.deepEqual(mapOfCatalog(catalog.state, 9), initialGroupMap(9, 4, []));
  assert.equal(mapOfCatalog(catalog.state, 9)!.ranges[0]!.group, FIRST_KEYED_GROUP);
});

test("draining ends with the restart of the node, and a copy of the old registration does not end it", () => {
  const catalog = new Catalog();
  catalog.register(1, 1, 1);
  assert.deepEqual(catalog.changeState(1, "drained"), { kind: "node", state: "drained" });
  assert.deepEqual(catalog.register(1, 1, 1), { kind: "node", state: "drained" });
  assert.deepEqual(catalog.register(1, 1, 2), { kind: "node", state: "up" });
  assert.deepEqual(catalog.changeState(1, "drained", 1, 1), { kind: "node", state: null }, "a late order");
});

test("a node goes on leaving after a restart, and only a leaving node can be removed", () => {
  const catalog = new Catalog();
  catalog.register(1);
  assert.deepEqual(catalog.changeState(1, "removed"), { kind: "node", state: "up" });
  catalog.changeState(1, "leaving");
  assert.deepEqual(catalog.register(1, 1, 2), { kind: "node", state: "leaving" });
  assert.deepEqual(catalog.changeState(1, "removed", 1, 2), { kind: "node", state: "removed" });
  assert.deepEqual(catalog.register(1, 1, 3), { kind: "node", state: "removed" });
  assert.deepEqual(catalog.register(1, 2, 4), { kind: "node", state: "up" }, "the node with an empty folder");
});

test("the catalog forgets the disks that were removed first, so it does not grow for ever", () => {
  const catalog = new Catalog();
  for (let incarnation = 1; incarnation <= REMOVED_MAX + 5; incarnation++) {
    catalog.register(1, incarnation);
    catalog.changeState(1, "leaving", incarnation);
    catalog.changeState(1, "removed", incarnation);
  }
  assert.equal(catalog.state.nodes.length, REMOVED_MAX);
  assert.equal(catalog.state.nodes[0]!.incarnation, 6);
});

const registration: Omit<CatalogNode, "state"> = { node: 1, incarnation: 1, life: 1, zone: "", keyed: [] };
const createGroups = { kind: "create-groups", count: 1, candidates: [{ node: 1, incarnation: 1 }], inMainGroup: [] };
const invalid: Readonly<Record<string, unknown>> = {
  "no object": 5,
  "an unknown kind": { kind: "move" },
  "node 0": { kind: "register", node: { ...registration, node: 0 } },
  "a long zone": { kind: "register", node: { ...registration, zone: "z".repeat(65) } },
  "a missing life": { kind: "register", node: { ...registration, life: undefined } },
  "a missing node": { kind: "register" },
  "no groups": { ...createGroups, count: 0 },
  "too many groups": { ...createGroups, count: GROUPS_MAX + 1 },
  "no candidates": { ...createGroups, candidates: [] },
  "a candidate twice": { ...createGroups, candidates: [1, 2].map((incarnation) => ({ node: 1, incarnation })) },
  "an unknown state": { kind: "change-state", ...registration, state: "gone" },
};
for (const [what, value] of Object.entries(invalid)) {
  test(`a command from a client is refused: ${what}`, () => {
    assert.throws(() => catalogMachine.codecs.command.decode(encodeCbor(value)), TypeError);
  });
}

test("the reason of an order is stored only from version 3 on, so that older logs replay to the same state", () => {
  const catalog = new Catalog();
  catalog.register(1);
  catalog.createGroups(2, [1]);
  const order = { from: 2, to: 3, spans: [], bytes: 0, why: "" };
  for (const { version, reason, stored } of [
    { version: 2, reason: "tail", stored: {} },
    { version: 3, reason: "tail", stored: { reason: "tail" } },
    { version: 3, reason: "of a later release", stored: {} },
  ]) {
    const { checkCommand, apply } = catalogMachine.reducer;
    const command = checkCommand!({ kind: "order-move", order: { ...order, reason }, cut: null, plannedAt: null });
    const [state] = apply(catalog.state, command, { revision: 7, logTimeMs: 0, session: 1, version });
    assert.deepEqual(state.ranges!.moves, [{ ...order, ...stored, id: 7 }]);
  }
});
