import type { Cut, MachineRange } from "@quorate/catalog";
import { GROUPS_MAX, intersect, KEYSPACE_MACHINE, tenantOf } from "@quorate/ranges";
import { REPLICAS } from "../limits.ts";
import { countPositions } from "./choose-cut.ts";
import { countGroupsForBytes } from "./group-count.ts";
import type { RangeLimits } from "./limits.ts";
import { NodeLoads, OVERSHOOT_MAX } from "./node-loads.ts";
import type { PlannedGroup, RangePlanView, RangeStep, SplitBy } from "./plan-view.ts";
import { bytesOf } from "./report.ts";
import { ByteShares } from "./share-bytes.ts";
import { hasFewTransactions, ledRateOf, spreadLeaders } from "./spread-leaders.ts";

type Shares = ByteShares<PlannedGroup>;
/** Whether `bytes` of `source` may join `target` without undoing a split for the nodes. */
type StaysShared = (source: PlannedGroup, target: PlannedGroup, bytes: number) => boolean;

/** Returns the next change of the ranges; null if nothing has to move. */
export function planRanges(view: RangePlanView, limits: RangeLimits): RangeStep | null {
  const shares = new ByteShares(view);
  const loads = view.layout === undefined ? null : new NodeLoads(view.layout, view.groups, view.mayMove);
  const staysShared: StaysShared = (source, target, bytes) =>
    shares.mayJoin(source, target) && (loads?.mayJoin(source, target, bytes) ?? true);
  return (
    splitBySize(view, limits) ??
    spreadLeaders(view, limits) ??
    splitByLoad(view, limits) ??
    splitForNodes(view, limits, shares) ??
    relieveNodes(view, limits, loads) ??
    joinTenant(view, limits, staysShared) ??
    merge(view, limits, staysShared) ??
    splitTail(view, limits)
  );
}

/** Returns how many groups are in use, and how few would be faster; null unless they share their nodes needlessly. */
export function adviseMerge(view: RangePlanView, { splitBytes }: RangeLimits): readonly [number, number] | null {
  const used = view.groups.filter(({ ranges }) => ranges.length > 0);
  const forBytes = countGroupsForBytes(bytesOf({ ranges: used.flatMap(({ ranges }) => ranges) }), splitBytes);
  const enough = Math.max(forBytes, new ByteShares(view).wanted);
  // With a layout, the groups share their data among more nodes than one group has.
  const needsAll = view.layout !== undefined || view.cuts.length > 0;
  return view.groupsForNodes === 1 && !needsAll && enough < used.length ? [used.length, enough] : null;
}

function splitBySize(view: RangePlanView, limits: RangeLimits): RangeStep | null {
  const large = view.groups.filter((group) => bytesOf(group) > limits.splitBytes && maySplit(view, group));
  const source = least(large, (group) => -bytesOf(group));
  return source === undefined ? null : split(view, source, "size", findSpare(view, limits, source));
}

function splitByLoad(view: RangePlanView, limits: RangeLimits): RangeStep | null {
  const idle = view.nodes.filter(({ busyPercent }) => busyPercent < limits.splitIdlePercent);
  if (idle.length === 0 || view.isSpreading || keepsOneGroup(view)) return null;
  for (const { node, overloadedMs } of view.nodes) {
    if (overloadedMs < limits.splitAfterMs) continue;
    const led = view.groups.filter(({ leader }) => leader === node);
    const source = least(led, ({ commandsPerSecond }) => -commandsPerSecond);
    const total = ledRateOf(view, node);
    // Otherwise it is enough to hand over the node's other groups, which the placement does.
    if (source === undefined || 2 * source.commandsPerSecond <= total || !maySplit(view, source)) continue;
    // The node is busy with something else, and the halves would merge again.
    if (source.commandsPerSecond < 4 * limits.mergeCommandsPerSecond) continue;
    // Under a CPU quota, a node seems idle until it reaches the quota. It must not end up with more than the source has.
    if (idle.every((other) => 2 * ledRateOf(view, other.node) >= total)) continue;
    const spare = findSpare(view, limits, source);
    const onIdleNodes = spare.filter(({ leader }) => idle.some((other) => other.node === leader));
    return split(view, source, "load", onIdleNodes.length > 0 ? onIdleNodes : spare);
  }
  return null;
}

/** A second group makes transactions several times dearer, and gains little if it has the nodes of the first. */
function keepsOneGroup(view: RangePlanView): boolean {
  if (view.groups.filter(({ ranges }) => ranges.length > 0).length > 1) return false;
  return view.nodes.length <= REPLICAS || !hasFewTransactions(view);
}

/** Waits, because new nodes may be about to replace the old ones. */
function splitForNodes(view: RangePlanView, limits: RangeLimits, shares: Shares): RangeStep | null {
  if (!view.mayAddGroup || view.groupsForNodesMs < limits.splitAfterMs) return null;
  return shareBytes(view, limits, shares) ?? sharePositions(view, limits, shares);
}

function shareBytes(view: RangePlanView, limits: RangeLimits, shares: Shares): RangeStep | null {
  const source = shares.findSources().find((group) => !group.isLopsided && maySplit(view, group));
  if (source === undefined) return null;
  const spare = findSpare(view, limits, source).filter((group) => !shares.isHolder(group));
  const step = split(view, source, "nodes", spare);
  return step === null ? null : { ...step, share: shares.shareOf(source) };
}

/** Waits longer than a split for new nodes: a single extra node often comes to replace another, and large groups never merge. */
function relieveNodes(view: RangePlanView, limits: RangeLimits, loads: NodeLoads | null): RangeStep | null {
  const { groups, sharing, mayAddGroup, groupsForNodesMs } = view;
  if (loads === null || sharing === null || !mayAddGroup) return null;
  if (groupsForNodesMs < Math.max(limits.splitAfterMs, limits.mergeAfterMs)) return null;
  if (bytesOf({ ranges: groups.flatMap(({ ranges }) => ranges) }) <= sharing.bytesMin) return null;
  const shift = loads.findShift(
    groups.filter((group) => !group.isLopsided && maySplit(view, group)),
    (source, target) => !areCutApart(view, source.ranges, target),
  );
  if (shift === null || (shift.to === null && groups.length >= GROUPS_MAX)) return null;
  return { kind: "split", by: "nodes", ...shift, shareMax: OVERSHOOT_MAX * shift.share };
}

function sharePositions(view: RangePlanView, limits: RangeLimits, shares: Shares): RangeStep | null {
  const used = findWithPositions(view);
  if (used.length >= view.groupsForNodes) return null;
  const movable = ({ ranges }: PlannedGroup): number =>
    countPositions(ranges.filter(({ machine }) => view.mayMove(machine)));
  const source = least(
    used.filter((group) => !group.isResting && movable(group) > 1),
    (group) => -movable(group),
  );
  if (source === undefined) return null;
  return split(
    view,
    source,
    "positions",
    findSpare(view, limits, source).filter((group) => !used.includes(group) && !shares.isHolder(group)),
  );
}

/** Begins before the limit, so that the source needs no second split. Comes last, because it often finds no tail. */
function splitTail(view: RangePlanView, limits: RangeLimits): RangeStep | null {
  const filling = view.groups.filter(
    (group) =>
      3 * bytesOf(group) > 2 * limits.splitBytes &&
      group.commandsPerSecond >= limits.mergeCommandsPerSecond &&
      maySplit(view, group),
  );
  const source = least(filling, ({ commandsPerSecond }) => -commandsPerSecond);
  return source === undefined ? null : split(view, source, "tail", findSpare(view, limits, source));
}

function maySplit({ mayMove }: RangePlanView, { ranges, isResting }: PlannedGroup): boolean {
  return !isResting && ranges.some(({ machine, keys }) => keys > 1 && mayMove(machine));
}

/** Returns the nearly empty groups that may take keys of `source`. */
function findSpare(view: RangePlanView, limits: RangeLimits, source: PlannedGroup): readonly PlannedGroup[] {
  const bytesMax = Math.min(limits.mergeBytes, limits.splitBytes / 4);
  return view.groups.filter(
    (group) =>
      group !== source &&
      bytesOf(group) <= bytesMax &&
      group.commandsPerSecond < limits.mergeCommandsPerSecond &&
      !areCutApart(view, source.ranges, group),
  );
}

function split(
  view: RangePlanView,
  source: PlannedGroup,
  by: SplitBy,
  spare: readonly PlannedGroup[],
): Extract<RangeStep, { kind: "split" }> | null {
  const ledBytes = ({ leader }: PlannedGroup): number =>
    view.groups.reduce((sum, group) => sum + (group.leader === leader ? bytesOf(group) : 0), 0);
  const to = least(spare, ledBytes)?.group ?? null;
  if (to === null && (!view.mayAddGroup || view.groups.length >= GROUPS_MAX)) return null;
  return { kind: "split", from: source.group, to, by };
}

/** Undoes a cut inside a tenant that has shrunk, also if the number of groups must stay. */
function joinTenant(view: RangePlanView, limits: RangeLimits, staysShared: StaysShared): RangeStep | null {
  const pieces = findQuiet(view, limits).flatMap((group) =>
    group.ranges.filter(({ machine }) => machine === KEYSPACE_MACHINE).map((range) => ({ group, range })),
  );
  const byEnd = new Map(pieces.map((piece) => [piece.range.end, piece]));
  for (const upper of pieces) {
    const lower = byEnd.get(upper.range.from);
    const tenant = tenantOf(upper.range.from);
    if (lower === undefined || tenant === null || tenant.from === upper.range.from) continue;
    const [small, large] = bytesOf(upper.group) <= bytesOf(lower.group) ? [upper, lower] : [lower, upper];
    for (const [{ group, range }, { group: target }] of [
      [small, large],
      [large, small],
    ] as const) {
      const span = { machine: KEYSPACE_MACHINE, ...intersect(range, tenant) };
      if (!mayJoin(view, limits, group, [span], target) || !staysShared(group, target, range.bytes)) continue;
      const why = "a tenant has become small";
      return { kind: "move", order: { from: group.group, to: target.group, spans: [span], bytes: range.bytes, why } };
    }
  }
  return null;
}

function merge(view: RangePlanView, limits: RangeLimits, staysShared: StaysShared): RangeStep | null {
  const mayEmptyAny = hasSurplus(view);
  const isCut = ({ machine, from, end }: MachineRange): boolean =>
    view.cuts.some((cut) => cut.machine === machine && (cut.key === from || cut.key === end));
  // Of equal groups, the later one gives way, so that the initial ranges return.
  const quiet = [...findQuiet(view, limits)].sort(
    (one, other) => bytesOf(one) - bytesOf(other) || other.group - one.group,
  );
  for (const source of quiet) {
    const spans = source.ranges.map(({ machine, from, end }) => ({ machine, from, end }));
    if (!mayEmptyAny && (countPositions(spans) > 0 || spans.some(isCut))) continue;
    if (!spans.every(({ machine }) => view.mayMove(machine))) continue;
    const targets = quiet.filter(
      (group) =>
        group !== source && mayJoin(view, limits, source, spans, group) && staysShared(source, group, bytesOf(source)),
    );
    const target = targets.find(({ ranges }) => sharedBounds(spans, ranges).length > 0) ?? targets[0];
    if (target === undefined) continue;
    const why = `groups ${source.group} and ${target.group} are small`;
    return { kind: "move", order: { from: source.group, to: target.group, spans, bytes: bytesOf(source), why } };
  }
  return null;
}

function findQuiet({ groups }: RangePlanView, { mergeAfterMs }: RangeLimits): readonly PlannedGroup[] {
  return groups.filter(({ quietMs, ranges }) => quietMs >= mergeAfterMs && ranges.length > 0);
}

function hasSurplus(view: RangePlanView): boolean {
  return findWithPositions(view).length > Math.max(view.groupsMin + view.cuts.length, view.groupsForNodes);
}

/** A group that has only a part of a tenant gets no new rooms or tenants, so it does not count. */
function findWithPositions({ groups }: RangePlanView): readonly PlannedGroup[] {
  return groups.filter(({ ranges }) => countPositions(ranges) > 0);
}

function mayJoin(
  view: RangePlanView,
  limits: RangeLimits,
  source: PlannedGroup,
  spans: readonly MachineRange[],
  target: PlannedGroup,
): boolean {
  return (
    !source.isResting && bytesOf(source) + bytesOf(target) <= limits.splitBytes / 2 && !areCutApart(view, spans, target)
  );
}

function areCutApart(
  { cuts }: RangePlanView,
  spans: readonly MachineRange[],
  { ranges }: Pick<PlannedGroup, "ranges">,
): boolean {
  if (cuts.length === 0) return false;
  return sharedBounds(spans, ranges).some(({ machine, key }) =>
    cuts.some((cut) => cut.machine === machine && cut.key === key),
  );
}

function sharedBounds(some: readonly MachineRange[], others: readonly MachineRange[]): readonly Cut[] {
  return some.flatMap(({ machine, from, end }) =>
    [from, end]
      .filter((key) => others.some((other) => other.machine === machine && (other.end === key || other.from === key)))
      .map((key) => ({ machine, key })),
  );
}

function least<T>(items: readonly T[], measure: (item: T) => number): T | undefined {
  return items.map((item) => ({ item, value: measure(item) })).sort((one, other) => one.value - other.value)[0]?.item;
}
