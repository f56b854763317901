import assert from "node:assert/strict";
import { test } from "node:test";
import {
  entryBeforeActivation,
  explainMissingGroups,
  nextCatalogCommand,
} from "../../../packages/cluster/src/groups/catalog-steps.ts";
import { catalogOf, diskOf, nodeOf } from "../fakes.ts";

const SELF = { ...diskOf(1), life: 1, zone: "", keyed: ["m"] };
const VOTERS = [1, 2].map(diskOf);

/** The nodes 1 and 2 have registered the machine "m", except for these differences. */
function catalogWith(first: object, second: object = {}, groupCount = 0) {
  return catalogOf(
    groupCount,
    {},
    { nodes: [first, second].map((more, index) => nodeOf(index + 1, { keyed: ["m"], ...more })) },
  ) as never;
}

test("a node registers whenever its entry is missing or outdated, unless its disk was removed", () => {
  const main = { isLeader: false, voters: VOTERS, machines: new Set<string>() };
  for (const entry of [
    { incarnation: 9 },
    { life: 2 },
    { zone: "b" },
    { site: "east" },
    { keyed: ["n"] },
    { keyed: [] },
  ])
    assert.deepEqual(nextCatalogCommand(catalogWith(entry), SELF, main, 4), { kind: "register", node: SELF });
  for (const entry of [{}, { life: 2, state: "removed" }])
    assert.equal(nextCatalogCommand(catalogWith(entry), SELF, main, 4), null);
});

test("the groups are created once all voters are ready: by the leader for rooms, by any node for a keyspace", () => {
  const none = { keyed: [] };
  for (const [catalog, keyed, isLeader, isRequested, inMainGroup] of [
    [catalogWith({}), ["m"], true, false, ["m"]],
    [catalogWith({}), ["m"], false, false, null],
    [catalogWith({}, {}, 1), ["m"], true, true, null],
    [catalogWith({}, none), ["m"], true, false, null],
    [catalogWith(none, none), [], true, false, null],
    [catalogWith(none, none), [], false, true, []],
  ] as const) {
    const main = { isLeader, voters: VOTERS, machines: new Set(["kv", "m"]) };
    assert.deepEqual(
      nextCatalogCommand(catalog, { ...SELF, keyed }, main, 4, isRequested),
      inMainGroup && { kind: "create-groups", count: 4, candidates: VOTERS, inMainGroup },
    );
  }
});

test("a voter that is removed, leaves or has other machines keeps the groups from being created", () => {
  for (const [second, expected] of [
    [{ state: "drained" }, /^$/],
    [{ state: "removed" }, /^node 2 must run this release first$/],
    [{ state: "leaving" }, /^node 2 must leave the cluster first$/],
    [{ keyed: [] }, /and node 2 has none/],
  ] as const)
    assert.match(explainMissingGroups(catalogWith({}, second), SELF, VOTERS), expected);
});

test("with manual upgrades, a node holds new machines back until a present node has registered the same", () => {
  const [both, empty] = [["m", "n"], catalogOf(0, {}, { nodes: [] }) as never];
  for (const [catalog, keyed, isLeader, expected] of [
    [catalogWith({}), both, true, ["m"]],
    [catalogWith({}, { keyed: both }), both, false, both],
    [catalogWith({}, { keyed: both, state: "removed" }), both, false, ["m"]],
    [catalogWith({}, {}, 1), both, false, both],
    [empty, both, true, both],
    [empty, both, false, undefined],
    [empty, [], false, []],
  ] as const)
    assert.deepEqual(entryBeforeActivation(catalog, { ...SELF, keyed }, isLeader)?.keyed, expected);
});
