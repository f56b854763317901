import assert from "node:assert/strict";
import { test } from "node:test";
import { catalogMachine, type CatalogState, type NodeDisk, type NodeState } from "@quorate/catalog";
import {
  entryBeforeActivation,
  explainMissingGroups,
  type MainGroupState,
  nextCatalogCommand,
  type OwnEntry,
} from "../../../packages/cluster/src/groups/catalog-steps.ts";

const entryOf = (node: number, changes: Partial<OwnEntry> = {}): OwnEntry => ({
  node,
  incarnation: 10 + node,
  life: 1,
  zone: "",
  keyed: ["games", "rooms"],
  ...changes,
});
const voters: readonly NodeDisk[] = [1, 2, 3].map((node) => ({ node, incarnation: 10 + node }));
const leader: MainGroupState = { isLeader: true, voters, machines: new Set(["kv", "games"]) };

/** Applies what each node sends, until no node has a command any more. */
function settle(entries: readonly OwnEntry[], main = leader, from = catalogMachine.reducer.initial): CatalogState {
  let state = from;
  for (let commands = 1; commands > 0;) {
    commands = 0;
    for (const entry of entries) {
      const command = nextCatalogCommand(state, entry, { ...main, isLeader: entry.node === 1 && main.isLeader }, 4);
      if (command === null) continue;
      commands += 1;
      [state] = catalogMachine.reducer.apply(state, command, { revision: 1, logTimeMs: 0, session: 1, version: 1 });
    }
  }
  return state;
}

test("all nodes register once, and the leader creates the groups, with the machines that it keeps", () => {
  const state = settle([entryOf(1), entryOf(2), entryOf(3)]);
  assert.deepEqual(
    state.nodes.map(({ node }) => node),
    [1, 2, 3],
  );
  assert.equal(state.groups.length, 4);
  assert.deepEqual(state.inMainGroup, ["games"]);
});

test("no groups are created without a leader, without keyed machines, or before all voters agree", () => {
  const all = [entryOf(1), entryOf(2), entryOf(3)];
  assert.equal(settle(all, { ...leader, isLeader: false }).groups.length, 0);
  assert.equal(settle(all.map((entry) => ({ ...entry, keyed: [] }))).groups.length, 0);
  const explain = (entries: readonly OwnEntry[]): string => {
    const state = settle(entries);
    assert.equal(state.groups.length, 0);
    return explainMissingGroups(state, entryOf(1), voters);
  };
  assert.equal(explain([entryOf(1), entryOf(3)]), "node 2 must run this release first");
  // The voter is another disk of this node.
  assert.equal(
    explain([entryOf(1), entryOf(2), entryOf(3, { incarnation: 99 })]),
    "node 3 must run this release first",
  );
  assert.equal(
    explain([entryOf(1), entryOf(2, { keyed: ["rooms"] }), entryOf(3)]),
    'node 1 has the keyed machines "games", "rooms", and node 2 has "rooms". Start all nodes with the same ones',
  );
});

test("a node registers again after a restart or a change of its settings, but never after its removal", () => {
  const state = settle([entryOf(1), entryOf(2), entryOf(3)]);
  const commandOf = (entry: OwnEntry, from = state): string | null =>
    nextCatalogCommand(from, entry, leader, 4)?.kind ?? null;
  assert.equal(commandOf(entryOf(2)), null);
  for (const change of [{ life: 2 }, { zone: "b" }, { keyed: ["games"] }, { incarnation: 5 }])
    assert.equal(commandOf(entryOf(2, change)), "register");
  const withState = (value: NodeState): CatalogState => ({
    ...state,
    nodes: state.nodes.map((entry) => (entry.node === 2 ? { ...entry, state: value } : entry)),
  });
  assert.equal(commandOf(entryOf(2, { life: 2 }), withState("drained")), "register");
  assert.equal(commandOf(entryOf(2, { life: 2 }), withState("removed")), null);
});

test("with manual upgrades, the first keyed machines of an existing cluster wait for an operator", () => {
  const old = settle([1, 2, 3].map((node) => entryOf(node, { keyed: [] })));
  const limited = (node: number, from: CatalogState, isLeader = false): OwnEntry | null =>
    entryBeforeActivation(from, entryOf(node, { life: 2 }), isLeader);
  const entries = [1, 2, 3].map((node) => limited(node, old, node === 1)!);
  for (const { keyed } of entries) assert.deepEqual(keyed, []);
  const restarted = settle(entries, leader, old);
  assert.equal(restarted.groups.length, 0);
  // The operator activates the release on node 2. The others notice this in the catalog.
  const activated = settle([entryOf(2, { life: 2 })], { ...leader, isLeader: false }, restarted);
  assert.equal(
    settle(
      [1, 2, 3].map((node) => limited(node, activated)!),
      leader,
      activated,
    ).groups.length,
    4,
  );
});

test("with manual upgrades, a new cluster creates its groups at once", () => {
  const { initial } = catalogMachine.reducer;
  assert.equal(entryBeforeActivation(initial, entryOf(2), false), null);
  const first = settle([entryBeforeActivation(initial, entryOf(1), true)!]);
  assert.deepEqual(entryBeforeActivation(first, entryOf(2), false), entryOf(2));
});

test("a machine that a node no longer has is not registered again", () => {
  const state = settle([entryOf(1)]);
  assert.deepEqual(entryBeforeActivation(state, entryOf(1, { keyed: ["games"] }), true)!.keyed, ["games"]);
  assert.deepEqual(entryBeforeActivation(state, entryOf(1, { keyed: ["games", "shops"] }), true)!.keyed, ["games"]);
  assert.deepEqual(entryBeforeActivation(state, entryOf(1, { keyed: [] }), true)!.keyed, []);
});
