import type { RangeLimits } from "./limits.ts";
import type { PlannedGroup, PlannedNode } from "./plan-view.ts";
import { bytesOf, type GroupRanges, type RangeReport } from "./report.ts";

/** A counter at the last round, its rate until then, and since when a condition has held. */
interface Trend {
  readonly source: number;
  readonly count: number;
  readonly atMs: number;
  readonly perMs: number;
  readonly sinceMs: number | null;
}

/** Turns the counters in the reports of successive rounds into rates and durations. */
export class LoadHistory {
  readonly #limits: RangeLimits;
  readonly #groups = new Map<number, Trend>();
  readonly #nodes = new Map<number, Trend>();
  /** See `noteTailSplit`. */
  #filled: ReadonlySet<number> = new Set();
  readonly #restsUntilMs = new Map<number, number>();
  readonly #lopsidedUntilMs = new Map<number, number>();
  #groupsForNodes = { nodes: 0, groups: 0, sinceMs: 0 };
  #leadersOverloadedSinceMs: number | null = null;
  #spreadsUntilMs = -Infinity;
  /** The last sum of the nodes' counters of transactions, and its rate until then. */
  #transactions: { readonly count: number; readonly atMs: number; readonly perSecond: number | null } | null = null;

  constructor(limits: RangeLimits) {
    this.#limits = limits;
  }

  /** Leaves a group alone for `moveRetryMs`. */
  rest(group: number, nowMs: number): void {
    this.#restsUntilMs.set(group, nowMs + this.#limits.moveRetryMs);
  }

  /** See `PlannedGroup.isLopsided`. Unlike a rest, this leaves the group to the other kinds of split. */
  noteLopsided(group: number, nowMs: number): void {
    this.#lopsidedUntilMs.set(group, nowMs + this.#limits.moveRetryMs);
  }

  /** The load of a node before a split says nothing about that after it. */
  forgetNodes(): void {
    this.#nodes.clear();
    this.#leadersOverloadedSinceMs = null;
  }

  /** Keeps a spread of the leaders going for long enough to elect leaders, and to measure their groups. */
  noteSpread(nowMs: number): void {
    const { splitAfterMs, rangeRoundMs } = this.#limits;
    this.#spreadsUntilMs = nowMs + Math.max(splitAfterMs, 4 * rangeRoundMs);
  }

  isSpreading(nowMs: number): boolean {
    return nowMs < this.#spreadsUntilMs;
  }

  /** Returns `RangePlanView.leadersOverloadedMs`. Callers queue up at the slowest leader, which changes over time. */
  addLeaders(groups: readonly PlannedGroup[], nodes: readonly PlannedNode[], nowMs: number): number {
    const leaders = new Set(groups.filter(({ ranges }) => ranges.length > 0).map(({ leader }) => leader));
    const isOverloaded = nodes.some(({ node, overloadedMs }) => overloadedMs >= 0 && leaders.has(node));
    this.#leadersOverloadedSinceMs = isOverloaded ? (this.#leadersOverloadedSinceMs ?? nowMs) : null;
    return durationOf(this.#leadersOverloadedSinceMs, nowMs);
  }

  /**
   * Returns `RangePlanView.transactionsPerSecond`.
   *
   * @param count - the sum of the counters of all nodes; null if one is not known.
   */
  addTransactions(count: number | null, nowMs: number): number | null {
    const last = this.#transactions;
    if (count === null) this.#transactions = null;
    else if (last === null || count < last.count) this.#transactions = { count, atMs: nowMs, perSecond: null };
    else if (nowMs - last.atMs > this.#limits.rangeRoundMs / 2)
      this.#transactions = { count, atMs: nowMs, perSecond: (1_000 * (count - last.count)) / (nowMs - last.atMs) };
    return this.#transactions?.perSecond ?? null;
  }

  /**
   * The groups that an import has filled rest until it ends. Only one move runs at a time, so their splits would delay
   * that of the next tail, and leave an even larger group.
   */
  noteTailSplit(source: number, nowMs: number): void {
    this.#filled = new Set([source, ...[...this.#filled].filter((group) => this.#isResting(group, nowMs))]);
    for (const group of this.#filled) this.rest(group, nowMs);
  }

  /** Returns for how long the nodes have been this many, and have called for this many groups. */
  addGroupsForNodes(nodes: number, groups: number, isSteady: boolean, nowMs: number): number {
    const last = this.#groupsForNodes;
    if (nodes !== last.nodes || groups !== last.groups || !isSteady)
      this.#groupsForNodes = { nodes, groups, sinceMs: nowMs };
    return nowMs - this.#groupsForNodes.sinceMs;
  }

  addGroup(report: GroupRanges, nowMs: number): PlannedGroup {
    const { group, leader, ranges, commands } = report;
    const { mergeBytes, mergeCommandsPerSecond } = this.#limits;
    const isQuiet = (perMs: number): boolean => bytesOf(report) < mergeBytes && perMs * 1_000 < mergeCommandsPerSecond;
    const { perMs, sinceMs } = this.#follow(
      this.#groups,
      group,
      { source: leader, count: commands, atMs: nowMs },
      isQuiet,
    );
    const isResting = this.#isResting(group, nowMs);
    const isLopsided = nowMs < (this.#lopsidedUntilMs.get(group) ?? -Infinity);
    const quietMs = durationOf(sinceMs, nowMs);
    return { group, leader, ranges, commandsPerSecond: perMs * 1_000, quietMs, isResting, isLopsided };
  }

  addNode({ node, busyMs }: RangeReport, nowMs: number): PlannedNode {
    const isOverloaded = (perMs: number): boolean => perMs * 100 > this.#limits.splitBusyPercent;
    const { perMs, sinceMs } = this.#follow(
      this.#nodes,
      node,
      { source: node, count: busyMs, atMs: nowMs },
      isOverloaded,
    );
    return { node, busyPercent: perMs * 100, overloadedMs: durationOf(sinceMs, nowMs) };
  }

  #isResting(group: number, nowMs: number): boolean {
    return nowMs < (this.#restsUntilMs.get(group) ?? -Infinity);
  }

  #follow(
    trends: Map<number, Trend>,
    id: number,
    now: Pick<Trend, "source" | "count" | "atMs">,
    holds: (perMs: number) => boolean,
  ): Trend {
    const last = trends.get(id);
    // A counter of another process says nothing about the rate, and a short interval says too little.
    const isSame = last?.source === now.source && last.count <= now.count;
    const isEarly = isSame && now.atMs - last.atMs < this.#limits.rangeRoundMs / 2;
    const perMs =
      isSame && !isEarly ? (now.count - last.count) / Math.max(1, now.atMs - last.atMs) : (last?.perMs ?? 0);
    const trend = { ...(isEarly ? last : now), perMs, sinceMs: holds(perMs) ? (last?.sinceMs ?? now.atMs) : null };
    trends.set(id, trend);
    return trend;
  }
}

function durationOf(sinceMs: number | null, nowMs: number): number {
  return sinceMs === null ? -1 : nowMs - sinceMs;
}
