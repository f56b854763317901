import assert from "node:assert/strict";
import { test } from "node:test";
import type { CatalogCommand, CatalogNode, CatalogState } from "@quorate/catalog";
import { CatalogChecker } from "../../../../sim/src/campaign/invariants/catalog.ts";
import { Coverage } from "../../../../sim/src/world/facts/coverage.ts";

const diskOf = (node: number) => ({ node, incarnation: 10 * node });
const entryOf = (node: number, more: Partial<CatalogNode> = {}): CatalogNode => {
  return { ...diskOf(node), life: node, zone: node <= 2 ? "a" : `zone of ${node}`, keyed: [], state: "up", ...more };
};
const NODES = [1, 2, 3, 4].map((node) => entryOf(node));
const CREATE: CatalogCommand = { kind: "create-groups", count: 1, candidates: NODES, inMainGroup: [] };

function stateOf(nodes: readonly CatalogNode[], ...firstMembers: readonly number[]): CatalogState {
  const groups = firstMembers.length === 0 ? [] : [{ firstMembers: firstMembers.map(diskOf) }];
  return { nodes, groups, inMainGroup: [] };
}

/** Returns the ids of the invariants that `act` violates. */
function violatedBy(act: (checker: CatalogChecker) => void): readonly string[] {
  const found: string[] = [];
  act(new CatalogChecker((invariant) => void found.push(invariant), new Coverage()));
  return found;
}

test("N1: groups begin with enough members and zones, and never change", () => {
  const create = (...members: readonly number[]) =>
    violatedBy((it) => it.changed(stateOf(NODES, ...members), [CREATE]));
  assert.deepEqual(create(1, 3, 4), []);
  assert.deepEqual(create(1, 3), ["N1"]);
  assert.deepEqual(create(1, 2, 3), ["N1"]);
  const createTwice = violatedBy((it) => {
    it.changed(stateOf(NODES, 1, 3, 4), [CREATE]);
    it.changed(stateOf(NODES, 2, 3, 4), [CREATE]);
  });
  assert.deepEqual(createTwice, ["N1"]);
});

test("N2: a replica begins with the members in the catalog", () => {
  const open = (...members: readonly number[]) =>
    violatedBy((it) => {
      it.changed(stateOf(NODES, 1, 3, 4), [CREATE]);
      it.replicaOpens(1, 2, members.map(diskOf));
    });
  assert.deepEqual(open(1, 3, 4), []);
  assert.deepEqual(open(1, 2, 4), ["N2"]);
});

test("N3: one present disk for each node, no return after removal, and no drain beyond a restart", () => {
  const follow = (before: CatalogNode, ...after: readonly CatalogNode[]) =>
    violatedBy((it) => {
      it.changed(stateOf([before]), [{ kind: "change-state", ...before }]);
      it.changed(stateOf(after), []);
    });
  const [removed, drained] = [entryOf(1, { state: "removed" }), entryOf(1, { state: "drained" })];
  assert.deepEqual(follow(removed, removed, entryOf(1, { incarnation: 11 })), []);
  assert.deepEqual(follow(entryOf(1), entryOf(1), entryOf(1, { incarnation: 11 })), ["N3", "N3"]);
  assert.deepEqual(follow(removed, entryOf(1)), ["N3"]);
  assert.deepEqual(follow(drained, drained), []);
  assert.deepEqual(follow(drained, { ...drained, life: 99 }), ["N3"]);
});

test("N4: the entry of a running process is outdated if it names another disk or process", () => {
  const checker = new CatalogChecker(assert.fail, new Coverage());
  checker.changed(stateOf(NODES), []);
  assert.equal(checker.explainOutdatedEntry(entryOf(1)), "");
  assert.match(checker.explainOutdatedEntry(entryOf(1, { life: 99 })), /an earlier process of node 1/u);
  assert.match(checker.explainOutdatedEntry(entryOf(1, { incarnation: 11 })), /lacks the disk of node 1/u);
});
