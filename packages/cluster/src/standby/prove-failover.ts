import { catalogMachine, type CatalogState, type FailoverProof, KEPT_TIMELINES_MAX } from "@quorate/catalog";
import type { Timeline } from "@quorate/log";
import { MAIN_GROUP } from "@quorate/ranges";
import type { GroupVerdict } from "./judge.ts";
import type { Decision } from "./messages.ts";

type Takeover = NonNullable<Timeline["takeover"]>;
type OldMembers = NonNullable<Takeover["oldMembers"]>;

/** Nodes that run this version of the catalog remember forced fall-backs. */
const CATALOG_VERSION_MIN = 4;

export function findOldMembers(
  verdicts: readonly GroupVerdict[],
  versions: ReadonlyMap<string, number>,
): OldMembers | null {
  const members = verdicts.find(({ group }) => group === MAIN_GROUP)?.members ?? null;
  if (members === null || (versions.get(catalogMachine.name) ?? 0) < CATALOG_VERSION_MIN) return null;
  return { timeline: members.timeline ?? 0, nodes: [...members.voters, ...members.nonVoters].map(({ node }) => node) };
}

/**
 * Returns null if an open failover may have lost writes, or relies on an operator's word (standby rule 66).
 *
 * @param catalog - has not recorded this failover yet, but has accounted for those up to its own timeline.
 */
export function proveFailover(
  { start, oldMembers }: Takeover,
  decision: Decision,
  catalog: CatalogState,
): FailoverProof | null {
  const recorded = catalog.timeline?.number ?? 0;
  const replaced = (decision.earlier ?? []).filter(({ number }) => number > recorded);
  const all = [...replaced, decision];
  const isLossy = start.isLossy || replaced.some(({ outcome }) => outcome?.isLossy === true);
  if (oldMembers === undefined || isLossy || all.some(({ isConfirmed, isRetry }) => isConfirmed || isRetry))
    return null;
  const timelines = [...all.map(({ base }) => base), ...replaced].filter(({ number }) => number >= recorded);
  const kept = new Map(timelines.map(({ number, id }) => [`${number} ${id}`, { number, id }]));
  return { kept: [...kept.values()].slice(-KEPT_TIMELINES_MAX), departed: findDeparted(oldMembers, catalog) };
}

function findDeparted(oldMembers: OldMembers, { nodes, timeline }: CatalogState): readonly number[] {
  const present = nodes.filter(({ state }) => state !== "removed");
  // A replaced failover has dropped the old members. But most removals drain the node first.
  if (oldMembers.timeline !== (timeline?.number ?? 0))
    return present.filter(({ state }) => state === "drained").map(({ node }) => node);
  return present.map(({ node }) => node).filter((node) => !oldMembers.nodes.includes(node));
}
