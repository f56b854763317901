import type { SiteSettings } from "@quorate/catalog";
import type { Members } from "@quorate/paxos";
import type { Random } from "../../../world/facts/random.ts";

/** The sites of a run, and what its operator sets. */
export interface Layout {
  /** The site of each node, in the order of their ids. */
  readonly sites: readonly string[];
  readonly names: readonly string[];
  readonly settings: SiteSettings;
  readonly rttMs: number;
}

const NAMES = ["east", "west", "north", "south"];
const SIZES = [
  [1, 1, 1],
  [2, 2],
  [2, 1, 1],
  [3, 1, 1],
  [2, 2, 1],
  [2, 2, 2],
  [2, 2, 2, 1],
];

/** The runs take turns with these, so that a short campaign has five replicas, and a site whose loss stops a group. */
const KINDS: readonly { readonly sizes: typeof SIZES; readonly replicas?: number }[] = [
  { sizes: SIZES },
  { sizes: SIZES.filter(fitsFive), replicas: 5 },
  { sizes: SIZES },
  { sizes: SIZES.filter(({ length }) => length === 2) },
];

function fitsFive(sizes: readonly number[]): boolean {
  return sizes.reduce((sum, size) => sum + Math.min(2, size), 0) >= 5;
}

export function drawLayout(turn: number, random: Random): Layout {
  const kind = KINDS[turn % KINDS.length]!;
  const sizes = random.pick(kind.sizes);
  const names = NAMES.slice(0, sizes.length);
  const sites = names.flatMap((name, index) => Array.from({ length: sizes[index]! }, () => name));
  const replicas = kind.replicas ?? random.pick(fitsFive(sizes) ? [0, 3, 5, 5] : [0, 3, 3]);
  const leaders = random.pick([[], [random.pick(names)], random.some(names)]);
  return {
    sites,
    names,
    settings: { leaders, ...(replicas === 0 ? {} : { replicas }) },
    rttMs: random.pick([2, 40, 150]),
  };
}

/** Returns why the voters of a keyed group are not where they should be; null if they are. */
export function findMisplacedVoters({ sites, names, settings }: Layout, { voters, nonVoters }: Members): string | null {
  const used = voters.map(({ node }) => sites[node - 1]!);
  const has = `has its voters in ${used.join(", ")}`;
  if (nonVoters.length > 0 || used.length !== (settings.replicas ?? 3))
    return `${has}, and ${nonVoters.length} non-voters`;
  const countIn = (list: readonly string[], name: string): number => list.filter((site) => site === name).length;
  const most = Math.max(...names.map((name) => countIn(used, name)));
  const better = names.find((name) => countIn(used, name) < Math.min(countIn(sites, name), most - 1));
  return better === undefined ? null : `${has}, although ${better} has a free node`;
}
