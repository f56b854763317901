import { APP_MACHINE } from "@quorate/app";
import { showBytes } from "@quorate/base";
import { KEYSPACE_MACHINE, showBound } from "@quorate/ranges";
import type { LiveRange, LiveRanges } from "@quorate/sdk";

const TITLES = new Map([
  [KEYSPACE_MACHINE, "Keyspaces"],
  [APP_MACHINE, "Application"],
]);

/** One range on the map. */
export interface MappedRange extends LiveRange {
  readonly leader: number;
  /** Its part of the width of its lane. */
  readonly share: number;
  readonly state: "rests" | "gives" | "takes";
}

/** The ranges of one machine, in the order of their keys. */
export interface Lane {
  readonly machine: string;
  readonly title: string;
  readonly bytes: number;
  readonly ranges: readonly MappedRange[];
}

export type NodeRanges = LiveRanges & { readonly id: number };

/** This part of a lane is divided equally, so that empty ranges stay visible. The rest shows sizes. */
const EQUAL_PART = 0.25;

/** Returns a lane for each machine that has keys; if none has, for all. */
export function mapRanges(nodes: readonly NodeRanges[]): readonly Lane[] {
  const moves = nodes.flatMap((node) => node.moves);
  const all = nodes.flatMap(({ id, owned }) => owned.map((range) => ({ ...range, leader: id })));
  // A leader that was cut off still reports its group, with a lower revision.
  const leaders = new Map(
    all.toSorted((one, other) => one.revision - other.revision).map((range) => [range.group, range.leader]),
  );
  const current = all
    .filter(({ group, leader }) => leaders.get(group) === leader)
    .sort((one, other) => (one.from < other.from ? -1 : 1));
  const lanes = [...new Set(current.map(({ machine }) => machine))].sort().map((machine): Lane => {
    const own = current.filter((range) => range.machine === machine);
    const bytes = own.reduce((sum, range) => sum + range.bytes, 0);
    const ranges = own.map((range): MappedRange => ({
      ...range,
      share: bytes === 0 ? 1 / own.length : EQUAL_PART / own.length + ((1 - EQUAL_PART) * range.bytes) / bytes,
      state: moves.some(({ from }) => from === range.group)
        ? "gives"
        : moves.some(({ to }) => to === range.group)
          ? "takes"
          : "rests",
    }));
    return { machine, title: TITLES.get(machine) ?? machine, bytes, ranges };
  });
  return lanes.some(({ bytes }) => bytes > 0) ? lanes.filter(({ bytes }) => bytes > 0) : lanes;
}

export function describeRange({ from, end, group, leader, keys, bytes }: MappedRange): string {
  const size = `${keys.toLocaleString("en")} keys, ${showBytes(bytes)}`;
  return `From ${showBound(from)} to ${showBound(end)}: ${size}, in group ${group}, which node ${leader} leads.`;
}
