import { Knob } from "@quorate/base";
import type { At } from "@quorate/machine";
import {
  FIRST_KEYED_GROUP,
  GROUPS_MAX,
  initialHints,
  KEYSPACE_MACHINE,
  mergeHints,
  META_KEYS,
  overlaps,
  positionsOfSpan,
  type RangeHint,
  RANGES_MAX,
  type Span,
  spanOfPositions,
} from "@quorate/ranges";
import type { CatalogState } from "./catalog-state.ts";
import type { CatalogExtension } from "./extension.ts";
import { createGroupRecords } from "./first-members.ts";
import { RANGE_COMMAND_CHECKS } from "./range-checks.ts";
import { byMachine, mayMove, rangesOf } from "./range-catalog.ts";
import type { Cut, MachineRange, MoveOrder, RangeCatalog, RepairPlan, RepairReport } from "./range-state.ts";
import { doubtAllTimelines } from "./rejoin.ts";

/** `plannedAt` is the value of `RangeCatalog.changedAt` that the sender has read. With another one, nothing changes. */
export type RangeCommand =
  | { readonly kind: "allow-moves"; readonly machine: string }
  /** Adds empty groups on `nodes`, if there are still `existing` groups. */
  | {
      readonly kind: "add-groups";
      readonly count: number;
      readonly existing: number;
      readonly nodes: readonly number[];
      /** Whether `groupsMin` rises, too. */
      readonly isKept: boolean;
    }
  /** Gives groups that can never elect a leader new first members among `nodes` (rule 61). Needs version 3. */
  | {
      readonly kind: "recreate-groups";
      readonly groups: readonly { readonly group: number; readonly nodes: readonly number[] }[];
      readonly plannedAt: number;
    }
  | {
      readonly kind: "order-move";
      readonly order: MoveOrder;
      readonly cut: Cut | null;
      readonly plannedAt: number | null;
    }
  | { readonly kind: "end-move"; readonly id: number; readonly problem: string }
  | ({ readonly kind: "add-cut" } & Cut)
  | { readonly kind: "drop-cuts"; readonly within: MachineRange }
  /** Adds hints to the root table. */
  | { readonly kind: "set-ranges"; readonly machine: string; readonly ranges: readonly RangeHint[] }
  /** Also drops all moves and the root table. */
  | {
      readonly kind: "begin-repair";
      readonly plannedAt: number;
      readonly plan: RepairPlan;
      readonly report: RepairReport;
    }
  | { readonly kind: "end-repair"; readonly plannedAt: number }
  | { readonly kind: "clear-report" };

export interface RangeResult {
  readonly kind: "ranges";
  /** The revision of the command, and so the id of a move that it has ordered. */
  readonly revision: number;
  /** Why nothing has changed, for people; empty if the command was carried out. */
  readonly refusal: string;
}

/** A command either changes these properties, or gives the reason why not. */
type Change = Partial<RangeCatalog> | string;
type Of<K> = Extract<RangeCommand, { kind: K }>;

const ENDED_MAX = new Knob("moves.endedMax", 256);
const MOVES_MAX = 2 * GROUPS_MAX;
/** A group that is created anew skips this many slots, so that no replica takes the old log for the new one. */
const SKIPPED_SLOTS = 1_000_000_000;
const NO_CANDIDATES = "a node that should get the groups is leaving, or has not registered. Try again";
const OUTDATED = "the ranges have changed meanwhile. Try again";
const TABLE_FULL = `the root table would have more than ${RANGES_MAX} ranges. Merge some first`;

export const rangeCommands: CatalogExtension<RangeCommand, RangeResult> = {
  kinds: Object.keys(RANGE_COMMAND_CHECKS) as RangeCommand["kind"][],
  check: (command) => {
    const kind = command["kind"] as RangeCommand["kind"];
    return { kind, ...RANGE_COMMAND_CHECKS[kind]!(command) } as RangeCommand;
  },
  apply(state, command, at) {
    const result = { kind: "ranges", revision: at.revision, refusal: "" } as const;
    const change = findChange(state, command, at);
    if (typeof change === "string") return [state, { ...result, refusal: change }];
    const changed = { ...state, ranges: { ...rangesOf(state), ...change } };
    if (command.kind === "recreate-groups")
      return [{ ...doubtAllTimelines(changed), groups: recreateGroups(state, command, at) }, result];
    if (command.kind !== "add-groups") return [changed, result];
    const added = createGroupRecords(state, findCandidates(state, command), command.count, at.version);
    return [{ ...changed, groups: [...state.groups, ...added] }, result];
  },
};

/** Returns the number of ranges in the group map and of the meta table together. */
export function countRootRanges(state: CatalogState): number {
  const { root, initialCount } = rangesOf(state);
  return root.reduce((sum, { ranges }) => sum + ranges.length, initialCount + state.inMainGroup.length);
}

function findChange(state: CatalogState, command: RangeCommand, { revision, version }: At): Change {
  if (state.groups.length === 0) return "the cluster has no keyed groups yet";
  const ranges = rangesOf(state);
  if ("plannedAt" in command && (command.plannedAt ?? ranges.changedAt) !== ranges.changedAt) return OUTDATED;
  switch (command.kind) {
    case "allow-moves":
      if (state.inMainGroup.includes(command.machine)) return staysInMainGroup(command.machine);
      return { movable: [...new Set([...ranges.movable, command.machine])] };
    case "add-groups":
      return addGroups(state, command);
    case "recreate-groups":
      return findRecreationObstacle(state, command) ?? { changedAt: revision };
    case "order-move": {
      const { reason: _, ...older } = command.order;
      return orderMove(state, version < 3 ? { ...command, order: older } : command, revision);
    }
    case "end-move": {
      const move = ranges.moves.find(({ id }) => id === command.id);
      if (move === undefined) return {};
      const ended = [...ranges.ended, { id: move.id, from: move.from, problem: command.problem }].slice(
        -ENDED_MAX.value,
      );
      return { moves: ranges.moves.filter((other) => other !== move), ended, changedAt: revision };
    }
    case "add-cut":
      return { cuts: withCut(ranges.cuts, command) };
    case "drop-cuts": {
      const { machine, from, end } = command.within;
      return { cuts: ranges.cuts.filter((cut) => cut.machine !== machine || cut.key < from || cut.key >= end) };
    }
    case "set-ranges":
      return setRanges(state, command, revision);
    case "begin-repair": {
      const { plan, report } = command;
      const { groups = [], spans = [], uncertain = [] } = ranges.report ?? {};
      const all = {
        groups: [...groups, ...report.groups],
        spans: [...spans, ...report.spans],
        uncertain: [...new Set([...uncertain, ...report.uncertain])],
      };
      const isEmpty = all.groups.length + all.spans.length === 0;
      return { repair: plan, report: isEmpty ? null : all, root: [], moves: [], changedAt: revision };
    }
    case "end-repair":
      return { repair: null, changedAt: revision };
    case "clear-report":
      return { report: null };
  }
}

function findCandidates({ nodes }: CatalogState, command: Pick<Of<"add-groups">, "nodes">): CatalogState["nodes"] {
  return nodes.filter(({ node, state }) => (state === "up" || state === "drained") && command.nodes.includes(node));
}

function hasCandidates(state: CatalogState, command: Pick<Of<"add-groups">, "nodes">): boolean {
  return command.nodes.length > 0 && findCandidates(state, command).length >= command.nodes.length;
}

function findRecreationObstacle(state: CatalogState, { groups }: Of<"recreate-groups">): string | null {
  const { moves, repair } = rangesOf(state);
  if (moves.length > 0 || repair !== null) return "a move or repair is under way";
  if (!groups.every(({ group }) => exists(state, group))) return "only groups that exist can be created anew";
  return groups.every((each) => hasCandidates(state, each)) ? null : NO_CANDIDATES;
}

function recreateGroups(state: CatalogState, command: Of<"recreate-groups">, at: At): CatalogState["groups"] {
  const groups = [...state.groups];
  for (const each of command.groups) {
    const index = each.group - FIRST_KEYED_GROUP;
    const [record] = createGroupRecords({ ...state, groups }, findCandidates(state, each), 1, at.version);
    groups[index] = { ...record!, emptyAt: (groups[index]!.emptyAt ?? 0) + SKIPPED_SLOTS };
  }
  return groups;
}

function addGroups(state: CatalogState, command: Of<"add-groups">): Change {
  const { count, existing, isKept } = command;
  if (existing !== state.groups.length) return OUTDATED;
  if (existing + count > GROUPS_MAX) return `the cluster has ${existing} keyed groups, and the limit is ${GROUPS_MAX}`;
  if (!hasCandidates(state, command)) return NO_CANDIDATES;
  const { groupsMin, repair } = rangesOf(state);
  return repair !== null ? "a repair is under way" : { groupsMin: groupsMin + (isKept ? count : 0) };
}

function orderMove(state: CatalogState, { order, cut }: Of<"order-move">, revision: number): Change {
  const { moves, cuts, root, initialCount, repair } = rangesOf(state);
  if (repair !== null) return "a repair is under way";
  if (order.from === order.to || !exists(state, order.from) || !exists(state, order.to))
    return `a move needs two groups that exist, not ${order.from} and ${order.to}`;
  if (moves.length >= MOVES_MAX) return `${moves.length} moves wait already`;
  const machines = [...new Set(order.spans.map(({ machine }) => machine))];
  const fixed = machines.find((machine) => !mayMove(state, machine));
  if (fixed !== undefined) {
    if (state.inMainGroup.includes(fixed)) return staysInMainGroup(fixed);
    return `the rooms of "${fixed}" may not move yet. To allow it, run: quorate range allow-moves ${fixed}`;
  }
  if (!order.spans.every((span) => hasValidBounds(span.machine, span)))
    return "ranges of rooms begin only at positions";
  const newMachines = machines.filter((machine) => root.every((entry) => entry.machine !== machine));
  if (countRootRanges(state) + newMachines.length * initialCount > RANGES_MAX) return TABLE_FULL;
  return {
    moves: [...moves, { ...order, id: revision }],
    cuts: cut === null ? cuts : withCut(cuts, cut),
    changedAt: revision,
  };
}

function setRanges(state: CatalogState, { machine, ranges: hints }: Of<"set-ranges">, revision: number): Change {
  if (!mayMove(state, machine) || !hints.every((hint) => exists(state, hint.group) && hasValidBounds(machine, hint)))
    return `these are no ranges of "${machine}"`;
  const { root, initialCount } = rangesOf(state);
  const old = root.find((entry) => entry.machine === machine);
  const merged = mergeHints([...(old?.ranges ?? initialHints(initialCount)), ...hints]);
  const ranges = machine === KEYSPACE_MACHINE ? merged.filter((hint) => overlaps(hint, META_KEYS)) : merged;
  if (countRootRanges(state) + ranges.length - (old?.ranges.length ?? 0) > RANGES_MAX) return TABLE_FULL;
  const others = root.filter((entry) => entry !== old);
  return { root: [...others, { machine, ranges }].sort(byMachine), changedAt: revision };
}

function exists({ groups }: CatalogState, group: number): boolean {
  return group < FIRST_KEYED_GROUP + groups.length;
}

function hasValidBounds(machine: string, span: Span): boolean {
  if (machine === KEYSPACE_MACHINE) return true;
  const { from, end } = spanOfPositions(positionsOfSpan(span));
  return from === span.from && end === span.end;
}

function withCut(cuts: readonly Cut[], { machine, key }: Cut): readonly Cut[] {
  return cuts.some((cut) => cut.machine === machine && cut.key === key) ? cuts : [...cuts, { machine, key }];
}

function staysInMainGroup(machine: string): string {
  return `the rooms of "${machine}" are in the main group, whose data never moves`;
}
