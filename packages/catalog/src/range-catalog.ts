import { type GroupMap, initialGroupMap, KEYSPACE_MACHINE, type KeyRange, positionsOfSpan } from "@quorate/ranges";
import type { CatalogState } from "./catalog-state.ts";
import type { RangeCatalog, RangeMove } from "./range-state.ts";

/** Returns `state.ranges`, or what holds for groups that were created under version 1. */
export function rangesOf(state: CatalogState): RangeCatalog {
  return (
    state.ranges ?? {
      initialCount: state.groups.length,
      groupsMin: state.groups.length,
      mayMoveAll: false,
      movable: [],
      root: [],
      changedAt: 0,
      cuts: [],
      moves: [],
      ended: [],
      repair: null,
      report: null,
    }
  );
}

export function mayMove(state: CatalogState, machine: string): boolean {
  const { mayMoveAll, movable } = rangesOf(state);
  if (state.inMainGroup.includes(machine)) return false;
  return mayMoveAll || machine === KEYSPACE_MACHINE || movable.includes(machine);
}

/** Returns the moves that need not wait for others. */
export function runnableMoves({ moves }: RangeCatalog): readonly RangeMove[] {
  const busy = new Set<number>();
  return moves.filter(({ from, to }) => {
    const isFree = !busy.has(from) && !busy.has(to);
    busy.add(from).add(to);
    return isFree;
  });
}

/**
 * Returns the map that says which group owns which rooms; null if the keyed groups do not exist yet.
 *
 * @param version - the revision at which `state` was read.
 */
export function mapOfCatalog(state: CatalogState, version: number): GroupMap | null {
  if (state.groups.length === 0) return null;
  const { initialCount, root } = rangesOf(state);
  const moved = root
    .filter(({ machine }) => machine !== KEYSPACE_MACHINE)
    .flatMap(({ machine, ranges }) =>
      ranges.map((hint): KeyRange => {
        return { machine, ...positionsOfSpan(hint), group: hint.group, epoch: Math.max(1, hint.revision) };
      }),
    );
  const { ranges } = initialGroupMap(version, initialCount, state.inMainGroup);
  return { version, ranges: [...ranges, ...moved].sort(byMachine) };
}

export function byMachine(one: { readonly machine: string }, other: { readonly machine: string }): number {
  return one.machine < other.machine ? -1 : one.machine > other.machine ? 1 : 0;
}
