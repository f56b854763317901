import { QuorateError } from "@quorate/base";
import {
  type CatalogNode,
  type CatalogState,
  chooseFirstMembers,
  type MachineRange,
  mayMove,
  type MoveOrder,
  rangesOf,
} from "@quorate/catalog";
import {
  type AskNode,
  bytesOf,
  chooseCut,
  chooseEvenCut,
  chooseMachines,
  chooseMiddlePosition,
  type GroupRanges,
  groupsOf,
  RANGE_TOPICS,
  rangeCodecs,
  type RangeReport,
  readView,
  type Segment,
  type SizedRange,
  type SurveyRequest,
  type View,
  weightOf,
} from "@quorate/placement";
import {
  ALL_KEYS,
  hasKey,
  intersect,
  IntervalMap,
  KEYSPACE_MACHINE,
  MAIN_GROUP,
  overlaps,
  ROUTING_END,
  type Span,
  tenantOf,
} from "@quorate/ranges";
import type { Quorate } from "@quorate/sdk";
import { DiskSurvey } from "../groups/disk-survey.ts";
import { changeRanges } from "../runtime/group-calls.ts";

/** The ranges of a cluster, as the leaders of its groups report them. */
export interface RangeView {
  readonly catalog: CatalogState;
  /** The reports of the nodes that answered. */
  readonly reports: readonly RangeReport[];
  /** In ascending order. Groups without a leader are missing. */
  readonly groups: readonly GroupRanges[];
  /** The machines that are known to be stopped in some group. */
  readonly stopped?: readonly string[];
}

export interface OwnedRange extends SizedRange {
  readonly group: number;
  readonly leader: number;
  readonly revision: number;
}

/** With fewer keys, the sizes of a machine say little about where its next keys will be. */
const TYPICAL_KEYS_MIN = 64;

export async function readRangeView(catalog: CatalogState, ask: AskNode, measures: boolean): Promise<RangeView> {
  const request = rangeCodecs.measures.encode(measures);
  const nodes = catalog.nodes.filter(({ state }) => state !== "removed");
  const answers = await Promise.allSettled(nodes.map(({ node }) => ask(node, RANGE_TOPICS.report, request)));
  const reports = answers.flatMap((answer) =>
    answer.status === "fulfilled" ? [rangeCodecs.report.decode(answer.value)] : [],
  );
  // A leader that was cut off has a lower revision than its successor.
  const all = reports
    .flatMap(({ groups }) => groups)
    .sort((one, other) => one.group - other.group || one.revision - other.revision);
  return { catalog, reports, groups: [...new Map(all.map((group) => [group.group, group])).values()] };
}

/** Returns the attempts that the nodes have coordinated; null if a node is silent. */
export async function countTransactions({ reports }: RangeView, ask: AskNode): Promise<number | null> {
  try {
    const answers = await Promise.all(
      reports.map(({ node }) => ask(node, RANGE_TOPICS.transactions, new Uint8Array(0))),
    );
    return answers.reduce((sum, answer) => sum + rangeCodecs.transactions.decode(answer), 0);
  } catch (error) {
    if (error instanceof QuorateError) return null;
    throw error;
  }
}

export function isMovable({ catalog, stopped }: RangeView, machine: string): boolean {
  return mayMove(catalog, machine) && stopped?.includes(machine) !== true;
}

export function isComplete({ catalog, groups }: RangeView): boolean {
  return groups.length === catalog.groups.length;
}

/** @param spans - in ascending order. */
export function coverAllKeys(spans: readonly Span[]): boolean {
  return spans.at(-1)?.end === ROUTING_END && spans.every(({ from }, index) => from === (spans[index - 1]?.end ?? ""));
}

/** Returns the ranges of each machine in ascending order. */
export function rangesByMachine({ groups }: RangeView): ReadonlyMap<string, readonly OwnedRange[]> {
  const all = groups.flatMap(({ group, leader, revision, ranges }) =>
    ranges.map((range) => ({ ...range, group, leader, revision })),
  );
  all.sort((one, other) => (one.from < other.from ? -1 : one.from > other.from ? 1 : 0));
  const machines = [...new Set(all.map(({ machine }) => machine))].sort();
  return new Map(machines.map((machine) => [machine, all.filter((range) => range.machine === machine)]));
}

/**
 * Returns the ranges for people. During a move, both groups may report a slice, or neither, because they answer
 * at different times. The target then gets it.
 */
export function listRanges(view: RangeView): readonly OwnedRange[] {
  const { moves } = rangesOf(view.catalog);
  return [...rangesByMachine(view)].flatMap(([machine, ranges]) => {
    const moving = moves.flatMap(({ from, to, spans }) =>
      spans.filter((span) => span.machine === machine).map((span) => ({ span, source: from, target: to })),
    );
    const owners = new IntervalMap<OwnedRange>((left, right) => (left === right ? left : undefined));
    for (const { span, source, target } of moving) {
      const ofTarget = ranges.find((range) => range.group === target && overlaps(range, span));
      const ofSource = ranges.find((range) => range.group === source && range.from >= (ofTarget?.end ?? ROUTING_END));
      if (ofTarget && ofSource) owners.set(intersect(span, { from: ofTarget.end, end: ofSource.from }), ofTarget);
    }
    for (const range of ranges.toSorted((one, other) => one.revision - other.revision)) owners.set(range, range);
    for (const { span, target } of moving)
      for (const range of ranges) if (range.group === target) owners.set(intersect(range, span), range);
    // A range that is cut in two shows its size once.
    const shown = new Set<OwnedRange>();
    return owners.all.map(({ from, end, value }) => {
      const size = shown.has(value) ? { keys: 0, bytes: 0 } : {};
      shown.add(value);
      return { ...value, from, end, ...size };
    });
  });
}

/** Waits for as long as the leader says that it is measuring. */
export async function survey(ask: AskNode, leader: number, request: SurveyRequest): Promise<readonly Segment[]> {
  for (;;) {
    try {
      return rangeCodecs.segments.decode(await ask(leader, RANGE_TOPICS.survey, rangeCodecs.survey.encode(request)));
    } catch (error) {
      if (!(error instanceof QuorateError) || error.code !== "TOO_STALE") throw error;
    }
  }
}

/**
 * Returns the lower part of the machines of a group. Ascending writes stay at the source, so the move ends.
 *
 * @param by - `share` is by size, but divides all machines, and those with few keys by their positions.
 */
export async function findLowerPart(
  view: RangeView,
  ask: AskNode,
  { group, leader, ranges }: GroupRanges,
  by: "size" | "load" | "share" | "positions",
  groupShare: number = 1 / 2,
): Promise<Pick<MoveOrder, "spans" | "bytes">> {
  const rangesOfMachine = (machine: string): readonly SizedRange[] =>
    ranges.filter((range) => range.machine === machine);
  const keysOf = (machine: string): number => rangesOfMachine(machine).reduce((sum, { keys }) => sum + keys, 0);
  const dividesAll = by === "share" || by === "positions";
  const machines = [...new Set(ranges.map((range) => range.machine))].filter(
    (machine) => isMovable(view, machine) && (dividesAll || keysOf(machine) > 0),
  );
  const sizes = new Map(machines.map((machine) => [machine, bytesOf({ ranges: rangesOfMachine(machine) })]));
  const findPart = async (machine: string, share: number): Promise<Span | null> => {
    if (share === 1) return ALL_KEYS;
    const request = { machine, ...ALL_KEYS, group, by: by === "load" ? by : "size" } as const;
    const isByPosition = by === "positions" || (by === "share" && keysOf(machine) < TYPICAL_KEYS_MIN);
    const segments = isByPosition ? [] : await survey(ask, leader, request);
    const isKeyspace = machine === KEYSPACE_MACHINE;
    const cut = isByPosition
      ? chooseMiddlePosition(rangesOfMachine(machine), share)
      : chooseCut(segments, isKeyspace, share);
    if (cut === null) return null;
    return { from: isKeyspace && !dividesAll ? findStart(segments, cut, share) : "", end: cut };
  };
  const collect = async (shares: Iterable<readonly [string, number]>): Promise<Pick<MoveOrder, "spans" | "bytes">> => {
    const found = { spans: [] as MachineRange[], bytes: 0 };
    for (const [machine, share] of shares) {
      const part = await findPart(machine, share);
      if (part === null) continue;
      for (const range of rangesOfMachine(machine))
        if (overlaps(range, part)) found.spans.push({ machine, ...intersect(range, part) });
      found.bytes += Math.round(sizes.get(machine)! * share);
    }
    return found;
  };
  // The rooms of the chosen machine may have had to stay.
  const hasFailed = Boolean(rangesOf(view.catalog).ended.findLast(({ from }) => from === group)?.problem);
  const together =
    by === "size" && machines.length > 1 && !hasFailed ? await collect(chooseMachines(sizes, groupShare)) : null;
  // The largest machine may have only one room.
  return together?.spans.length ? together : collect(machines.map((machine) => [machine, groupShare] as const));
}

/**
 * Returns about `share` of the movable bytes of a group; no span if they cannot be divided so. Machines with little
 * data are divided by their positions, so that the receiver also gets its part of their future keys.
 */
export async function findShare(
  view: RangeView,
  ask: AskNode,
  { group, leader, ranges }: GroupRanges,
  share: number = 1 / 2,
  shareMax: number = 1,
): Promise<Pick<MoveOrder, "spans" | "bytes">> {
  const movable = ranges.filter(({ machine }) => isMovable(view, machine));
  const machines = new Set(movable.map(({ machine }) => machine));
  const wantedBytes = share * bytesOf({ ranges: movable });
  const found = { spans: [] as MachineRange[], bytes: 0 };
  for (const machine of machines) {
    const own = movable.filter((range) => range.machine === machine);
    const bytes = bytesOf({ ranges: own });
    const isSmall = bytes * machines.size < wantedBytes / 8;
    const segments = isSmall ? [] : await survey(ask, leader, { machine, ...ALL_KEYS, group, by: "size" });
    const end = isSmall
      ? chooseMiddlePosition(own, share)
      : chooseEvenCut(segments, machine === KEYSPACE_MACHINE, share, shareMax);
    if (end === null) continue;
    for (const range of own)
      if (range.from < end) found.spans.push({ machine, ...intersect(range, { from: "", end }) });
    found.bytes += Math.round(bytes * share);
  }
  return 2 * found.bytes >= wantedBytes ? found : { spans: [], bytes: 0 };
}

/**
 * Returns the end of a tenant if nearly all writes of the group go to its last keys; otherwise no span. An
 * import in key order then fills one group after the other, and hardly any bytes move.
 *
 * @param middles - by group: the middle of the keys that the last call has seen written. This call updates it.
 */
export async function findTail(
  ask: AskNode,
  source: GroupRanges,
  middles: Map<number, string>,
): Promise<Pick<MoveOrder, "spans" | "bytes">> {
  const { group, leader, ranges } = source;
  const machine = KEYSPACE_MACHINE;
  const none = { spans: [], bytes: 0 };
  if (!ranges.some((range) => range.machine === machine && range.keys > 0)) return none;
  const written = await survey(ask, leader, { machine, ...ALL_KEYS, group, by: "load" });
  if (written.length < TYPICAL_KEYS_MIN) return none;
  const { from } = written[Math.floor(written.length / 10)]!;
  const hasAdvanced = from > (middles.get(group) ?? "");
  middles.set(group, written[written.length >> 1]!.from);
  // Otherwise each round would measure a large tenant, or take another piece of a small one.
  if (!hasAdvanced) return none;
  const [tenant, range] = [tenantOf(from), ranges.find((each) => each.machine === machine && hasKey(each, from))];
  if (tenant === null || range === undefined) return none;
  const { end } = intersect(tenant, range);
  if (4 * weightOf(written.filter((key) => hasKey({ from, end }, key.from))) < 3 * weightOf(written)) return none;
  const segments = await survey(ask, leader, { machine, from, end, group, by: "size" });
  if (segments.length === 0 || 4 * weightOf(segments) > bytesOf(source)) return none;
  return { spans: [{ machine, from: segments.at(-1)!.from, end }], bytes: 0 };
}

/** If a large tenant is cut, only its keys move. So the group keeps its share of future tenants. */
function findStart(segments: readonly Segment[], cut: string, share: number): string {
  const start = tenantOf(cut)?.from ?? "";
  const inTenant = segments.filter(({ from, end }) => from < cut && end > start);
  return start < cut && 2 * weightOf(inTenant) >= share * weightOf(segments) ? start : "";
}

interface NewGroups {
  readonly count: number;
  readonly isKept: boolean;
  /** See `RangeStep`. */
  readonly newVoters?: readonly number[] | undefined;
}

/** Adds empty groups to the catalog, on nodes that run and can vote (rule 60). */
export async function addEmptyGroups(
  quorate: Quorate,
  ask: AskNode,
  { catalog, reports }: RangeView,
  { count, isKept, newVoters }: NewGroups,
  limit: { readonly timeoutMs: number },
): Promise<void> {
  const answering = reports.map(({ node }) => node);
  const [disks, placement] = await Promise.all([
    DiskSurvey.take(ask, answering),
    readView({ nodes: catalog.nodes.filter(({ node }) => answering.includes(node)) }, ask),
  ]);
  const candidates = disks.chooseNodes(catalog, catalog.nodes);
  const nodes = keepLeastUsed(catalog, placement, candidates, count, newVoters).map(({ node }) => node);
  await changeRanges(quorate, { kind: "add-groups", count, existing: catalog.groups.length, nodes, isKept }, limit);
}

/**
 * Narrows the candidates for `count` new groups to those with the fewest replicas. The catalog knows only where each
 * group began. It could choose nodes that have received replicas since, and the data would then move a second time.
 *
 * @param preferred - take the place of those nodes, if all of them are candidates.
 */
function keepLeastUsed(
  { standby }: CatalogState,
  placement: View,
  candidates: readonly CatalogNode[],
  count: number,
  preferred: readonly number[] = [],
): readonly CatalogNode[] {
  const existing = groupsOf(placement)
    .filter(({ group }) => group !== MAIN_GROUP)
    .map(({ membership }) => ({ firstMembers: membership.members.voters }));
  if (existing.length === 0) return candidates;
  const voting = candidates.filter(({ site }) => standby === undefined || site === standby.primary);
  const wanted = voting.filter(({ node }) => preferred.includes(node));
  const pool = wanted.length > 0 && wanted.length === preferred.length ? wanted : voting;
  const chosen = chooseFirstMembers(pool, count, existing).flatMap(({ firstMembers }) => firstMembers);
  return candidates.filter(
    (candidate) => !voting.includes(candidate) || chosen.some(({ node }) => node === candidate.node),
  );
}
