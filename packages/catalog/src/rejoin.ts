/** What the catalog remembers so that the nodes which a failover has left behind can return (standby rule 66). */
import type { CatalogNode, CatalogState, KeptTimeline, RejoinLists } from "./catalog-state.ts";

/** A node that has missed more failovers needs an operator. */
export const KEPT_TIMELINES_MAX = 64;
const NO_LISTS: RejoinLists = { kept: [], awaited: [], doubted: [] };

/** What is known of a failover that has provably lost nothing. */
export interface FailoverProof {
  /** The timelines of which it has all acknowledged writes. */
  readonly kept: readonly KeptTimeline[];
  /** The nodes that an operator may have removed from the main group before. */
  readonly departed: readonly number[];
}

export function extendRejoinLists(
  { timeline }: CatalogState,
  { kept, departed }: FailoverProof,
  leftBehind: readonly CatalogNode[],
): RejoinLists {
  const previous = timeline ?? { number: 0, id: 0 };
  // Otherwise the catalog has missed a failover, which may have lost writes.
  const older = (includes(kept, previous) ? timeline?.rejoin : undefined) ?? NO_LISTS;
  const awaited = leftBehind
    .filter(({ node, state }) => state !== "leaving" && !departed.includes(node))
    .map(({ node, site = "" }) => ({ node, site, leftIn: previous.number, hasSetAside: false }));
  const lists = {
    kept: [...older.kept, ...kept].slice(-KEPT_TIMELINES_MAX),
    awaited: [...older.awaited, ...awaited],
    doubted: older.doubted,
  };
  return awaited.length === leftBehind.length ? lists : withDoubt(lists, previous.number);
}

export function noteSetAside(state: CatalogState, node: number): CatalogState {
  return changeLists(state, (lists) => ({
    ...lists,
    awaited: lists.awaited.map((each) => (each.node === node ? { ...each, hasSetAside: true } : each)),
  }));
}

/** A node that an operator has emptied can no longer tell of a forced fall-back, so its timeline is in doubt. */
export function stopAwaiting(state: CatalogState, node: number): CatalogState {
  return changeLists(state, (lists) => {
    const entry = lists.awaited.find((each) => each.node === node);
    const others = { ...lists, awaited: lists.awaited.filter((each) => each !== entry) };
    return entry === undefined || entry.hasSetAside ? others : withDoubt(others, entry.leftIn);
  });
}

/** Once a group was created anew, only the data that nodes have set aside may have its writes. */
export function doubtAllTimelines(state: CatalogState): CatalogState {
  return changeLists(state, (lists) => ({ ...lists, doubted: lists.kept.map(({ number }) => number) }));
}

/** Returns the awaited nodes whose site is still the primary or the standby. */
export function findInvitedNodes({ timeline, standby }: CatalogState): RejoinLists["awaited"] {
  const { awaited } = timeline?.rejoin ?? NO_LISTS;
  return awaited.filter(({ site }) => site === standby?.primary || site === standby?.standby);
}

/** Whether the cluster has all writes of a timeline, and each node that could know better has returned by itself. */
export function isTimelineRedundant({ timeline }: CatalogState, old: KeptTimeline): boolean {
  const { kept, awaited, doubted } = timeline?.rejoin ?? NO_LISTS;
  return includes(kept, old) && !doubted.includes(old.number) && awaited.every(({ leftIn }) => leftIn !== old.number);
}

function includes(timelines: readonly KeptTimeline[], { number, id }: KeptTimeline): boolean {
  return timelines.some((each) => each.number === number && each.id === id);
}

function withDoubt(lists: RejoinLists, timeline: number): RejoinLists {
  const numbers = lists.kept.map(({ number }) => number);
  return { ...lists, doubted: numbers.filter((number) => number === timeline || lists.doubted.includes(number)) };
}

function changeLists(state: CatalogState, change: (lists: RejoinLists) => RejoinLists): CatalogState {
  const { timeline } = state;
  if (timeline?.rejoin === undefined) return state;
  return { ...state, timeline: { ...timeline, rejoin: change(timeline.rejoin) } };
}
