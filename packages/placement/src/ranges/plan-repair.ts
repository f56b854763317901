import type { Assignment, GroupRepair, RepairedSpan, RepairPlan, RepairReport } from "@quorate/catalog";
import type { HalfTransaction, KeptOutcome, KeptSlice, Place } from "@quorate/keyed";
import { initialHints, IntervalMap, ROUTING_END } from "@quorate/ranges";
import { type CommitRecords, findHalves } from "./half-transactions.ts";

/** All that a closed group knows about ownership and attempts. */
export interface ClosedGroup extends CommitRecords {
  readonly closedAt: number;
  /** The last revision before the closing. */
  readonly lastRevision: number;
  readonly mayLackEntries: boolean;
  /** By machine. */
  readonly places: ReadonlyMap<string, readonly Place[]>;
  readonly outcomes: readonly KeptOutcome[];
  readonly keptSlices: readonly KeptSlice[];
}

/** What one group says about a span. */
interface Claim {
  readonly holder: number;
  readonly state: Place["state"] | "kept";
  readonly group: number;
  readonly revision: number;
}

/**
 * Returns how each span gets exactly one owner, and each intent an outcome (rule 44).
 *
 * @param groups - all keyed groups.
 * @param earlier - a plan that only some of them may have followed.
 */
export function planRepair(
  groups: readonly ClosedGroup[],
  initialCount: number,
  earlier: RepairPlan | null,
): { plan: RepairPlan; report: RepairReport; halves: readonly HalfTransaction[] } {
  const assignments = new Map(groups.map(({ group }) => [group, [] as Assignment[]]));
  const spans: RepairedSpan[] = [];
  for (const machine of new Set(groups.flatMap(({ places }) => [...places.keys()]))) {
    const initial = new IntervalMap<number>();
    for (const hint of initialHints(initialCount)) initial.set(hint, hint.group);
    const known = groups.map((group) => mapClaims(group, machine));
    const all = [initial, ...known].flatMap((map) => map.all.flatMap(({ from, end }) => [from, end]));
    const bounds = [...new Set(all)].filter((bound) => bound < ROUTING_END).sort();
    for (const [index, from] of bounds.entries()) {
      const span = { machine, from, end: bounds[index + 1] ?? ROUTING_END };
      const claims = known
        .flatMap((map) => map.find(from)?.value ?? [])
        .sort((one, other) => other.revision - one.revision);
      const first = initial.find(from)!.value;
      const copies = claims.filter(({ state }) => state !== "forwarded");
      const group = copies[0]?.holder ?? claims.find((claim) => assignments.has(claim.group))?.group ?? first;
      // A lookup may begin at the initial owner, so that group must know the way.
      for (const holder of new Set([group, first, ...claims.map((claim) => claim.holder)])) {
        const claim = claims.find((other) => other.holder === holder);
        const isRight = claim?.state === (holder === group ? "owned" : "forwarded") && claim.group === group;
        if (!isRight) append(assignments.get(holder)!, { ...span, group });
      }
      // The source of a move that has committed is no second owner, even if the target has passed the span on.
      const hasArrived = ({ group: target, revision }: Claim): boolean =>
        target === group ||
        claims.some((claim) => claim.holder === target && claim.state !== "owned" && claim.revision > revision);
      const owners = copies.filter(
        (copy) => copy.state === "owned" || copy.holder === group || (copy.state === "leaving" && !hasArrived(copy)),
      );
      if (owners.length !== 1)
        append(spans, { ...span, group, owners: owners.map(({ holder }) => holder).sort((a, b) => a - b) });
    }
  }
  const committed = mapCommits(groups, earlier);
  const repairOf = ({ group, closedAt, intents }: ClosedGroup): GroupRepair => ({
    group,
    closedAt,
    commits: intents
      .filter(({ attempt, slice }) => slice === null && committed.has(attempt.id))
      .map(({ attempt: { id } }) => ({ id, committedAt: committed.get(id)! })),
    assignments: assignments.get(group)!,
  });
  const incomplete = groups.filter(({ mayLackEntries }) => mayLackEntries);
  const { halves, uncertain } = findHalves(groups, earlier);
  return {
    plan: { groups: groups.map(repairOf) },
    report: { groups: incomplete.map(({ group, lastRevision }) => ({ group, lastRevision })), spans, uncertain },
    halves,
  };
}

/** Returns the revision of each commit of which there is a record, by attempt. */
function mapCommits(groups: readonly ClosedGroup[], earlier: RepairPlan | null): ReadonlyMap<string, number> {
  const commits = [
    ...groups.flatMap(({ outcomes }) => outcomes.map(({ id, revision }) => ({ id, committedAt: revision }))),
    ...groups.flatMap(({ receipts }) => receipts),
    // A repaired group has deleted its receipts.
    ...(earlier?.groups.flatMap((group) => group.commits) ?? []),
  ];
  return new Map(commits.map(({ id, committedAt }) => [id, committedAt]));
}

function mapClaims(
  { group: holder, lastRevision, places, keptSlices }: ClosedGroup,
  machine: string,
): IntervalMap<Claim> {
  const claims = new IntervalMap<Claim>();
  for (const { span, state, group, revision } of places.get(machine) ?? [])
    // A group that has lost everything has no copy of its initial positions.
    if (lastRevision === 0) claims.set(span, { holder, state: "forwarded", group: 0, revision: 0 });
    else claims.set(span, { holder, state, group, revision: state === "owned" ? lastRevision : revision });
  for (const { slice, target: group, revision } of keptSlices)
    if (slice.machine === machine) claims.set(slice.span, { holder, state: "kept", group, revision });
  return claims;
}

/** Extends the last item if it differs only in its bounds. */
function append<T extends Assignment>(items: T[], item: T): void {
  const last = items.at(-1);
  const joined = { ...item, from: last?.from };
  if (last?.end === item.from && JSON.stringify({ ...last, end: item.end }) === JSON.stringify(joined))
    items[items.length - 1] = { ...last, end: item.end };
  else items.push(item);
}
