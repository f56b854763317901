import { type At, fromReducer, type ReducerMachineDefinition } from "@quorate/machine";
import {
  type CatalogCommand,
  catalogCommandVersions,
  type CatalogResult,
  checkCatalogCommand,
} from "./catalog-command.ts";
import type { CatalogNode, CatalogState, NodeDisk, NodeState } from "./catalog-state.ts";
import { findExtension } from "./extensions.ts";
import { createGroupRecords } from "./first-members.ts";
import { rangesOf } from "./range-catalog.ts";
import { stopAwaiting } from "./rejoin.ts";

/** The catalog keeps the entries of this many removed disks, and deletes the oldest ones. */
export const REMOVED_MAX = 1_000;

/** The states to which a `change-state` command can change each state. */
const NEXT_STATES: Readonly<Record<NodeState, readonly NodeState[]>> = {
  up: ["drained", "leaving"],
  drained: ["up", "leaving"],
  leaving: ["up", "removed"],
  removed: [],
};

/**
 * `null` reads the whole catalog. `"without-groups"` leaves `groups` empty, because that list is long.
 */
export type CatalogQuery = null | "without-groups";

/**
 * The machine that records which nodes and keyed groups a cluster has. It runs in the main group.
 *
 * The keyed groups work without it. They need neither the addresses of nodes, which the nodes
 * announce to each other, nor a list of members, which is in the log of each group.
 */
export const catalogMachine: ReducerMachineDefinition<CatalogState, CatalogCommand, CatalogResult, CatalogQuery> = {
  // Operators add nodes to get more memory.
  ignoresFullMemory: true,
  ...fromReducer({
    // Applications may have machines of their own, so no short name such as "catalog" is used here.
    name: "quorate.catalog",
    version: 4,
    versionMin: 1,
    versionFor: (command: CatalogCommand) => catalogCommandVersions.versionOf(command, "catalog"),
    initial: { nodes: [], groups: [], inMainGroup: [] } as CatalogState,
    checkCommand: checkCatalogCommand,
    apply(state: CatalogState, command: CatalogCommand, at: At): readonly [CatalogState, CatalogResult] {
      switch (command.kind) {
        case "register":
          return register(state, command.node);
        case "create-groups":
          return createGroups(state, command, at);
        case "change-state":
          return changeState(state, command);
        default:
          return findExtension(command.kind)!.apply(state, command, at);
      }
    },
    query: (state: CatalogState, query: CatalogQuery) =>
      query === "without-groups" ? { ...state, groups: [] } : state,
  }),
};

function register(state: CatalogState, node: Omit<CatalogNode, "state">): readonly [CatalogState, CatalogResult] {
  const known = state.nodes.find((other) => isSameDisk(other, node));
  if (known?.state === "removed") return [state, { kind: "node", state: "removed" }];
  // A restart ends the draining. If the same process registers twice, the node stays drained.
  const isRestarted = known?.life !== node.life;
  const next = known === undefined || (known.state === "drained" && isRestarted) ? "up" : known.state;
  const others = state.nodes.filter((other) => other.node !== node.node || other.state === "removed");
  return [
    { ...stopAwaiting(state, node.node), nodes: [...others, { ...node, state: next }] },
    { kind: "node", state: next },
  ];
}

function createGroups(
  state: CatalogState,
  { count, candidates, inMainGroup }: Extract<CatalogCommand, { kind: "create-groups" }>,
  at: At,
): readonly [CatalogState, CatalogResult] {
  if (state.groups.length > 0) return [state, { kind: "groups", groups: state.groups }];
  const nodes = state.nodes.filter(
    (node) => (node.state === "up" || node.state === "drained") && candidates.some((each) => isSameDisk(each, node)),
  );
  if (nodes.length < candidates.length) return [state, { kind: "groups", groups: [] }];
  const groups = createGroupRecords(state, nodes, count, at.version);
  const created = { ...state, groups, inMainGroup };
  return [
    at.version < 2 ? created : { ...created, ranges: { ...rangesOf(created), mayMoveAll: true } },
    { kind: "groups", groups },
  ];
}

function changeState(
  state: CatalogState,
  command: Extract<CatalogCommand, { kind: "change-state" }>,
): readonly [CatalogState, CatalogResult] {
  const node = state.nodes.find((other) => isSameDisk(other, command) && other.life === command.life);
  if (node === undefined) return [state, { kind: "node", state: null }];
  if (!NEXT_STATES[node.state].includes(command.state)) return [state, { kind: "node", state: node.state }];
  const others = state.nodes.filter((other) => other !== node);
  const removed = others.filter((other) => other.state === "removed");
  const forgotten = command.state === "removed" && removed.length >= REMOVED_MAX ? removed[0] : undefined;
  const nodes = [...others.filter((other) => other !== forgotten), { ...node, state: command.state }];
  return [
    { ...state, nodes },
    { kind: "node", state: command.state },
  ];
}

export function isSameDisk(one: NodeDisk, other: NodeDisk): boolean {
  return one.node === other.node && one.incarnation === other.incarnation;
}
