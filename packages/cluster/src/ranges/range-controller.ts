import { QuorateError } from "@quorate/base";
import {
  type CatalogState,
  encodeSplitReason,
  type MoveOrder,
  rangesOf,
  runnableMoves,
  splitReasonOf,
} from "@quorate/catalog";
import {
  adviseMerge,
  bytesOf,
  chooseShare,
  countGroupsForNodes,
  countLeadingNodes,
  findVotingNodes,
  layoutOf,
  LoadHistory,
  nameGroups,
  needsLayout,
  planRanges,
  type RangeLimits,
  type RangePlanView,
  type RangeStep,
  readView,
  sharingOf,
  type SplitBy,
} from "@quorate/placement";
import { initialHints, KEYSPACE_MACHINE, META_KEYS, overlaps, type RangeHint } from "@quorate/ranges";
import type { Quorate } from "@quorate/sdk";
import type { Duty } from "../runtime/duty.ts";
import { changeRanges } from "../runtime/group-calls.ts";
import type { NodeContext } from "../runtime/node-context.ts";
import { KnownStops } from "./known-stops.ts";
import { writeMetaTable } from "./meta-table.ts";
import {
  addEmptyGroups,
  countTransactions,
  coverAllKeys,
  findLowerPart,
  findShare,
  findTail,
  isComplete,
  isMovable,
  rangesByMachine,
  type RangeView,
  readRangeView,
} from "./range-view.ts";
import { repairGroups } from "./repair.ts";
import { lowestLateBytes, NodeSplitRules } from "./split-rules.ts";
import { findStillborn, recreateGroups } from "./stillborn-groups.ts";

/** What {@link RangeController} needs from its node. */
export interface RangeControllerContext extends NodeContext {
  readonly limits: RangeLimits;
  /** Whether an operator has given this node a number of groups. */
  readonly hasChosenGroups: boolean;
  /** See `View.repairAfterMs`. */
  readonly repairAfterMs?: number | undefined;
  /** Returns null unless this node leads the main group, and version 2 of the catalog is in force. */
  readonly catalogIfLeading: () => CatalogState | null;
}

const LIMIT = { timeoutMs: 5_000 };
/** The pause after a change, and while a repair is needed. */
const SOON_MS = 200;
/** Rounds are almost the only work that idle groups cause, so a large cluster has fewer. */
const ROUND_MS_PER_GROUP = 30;

/**
 * Repairs closed groups, keeps the root and meta tables up to date, and orders splits and merges. It is
 * active on the leader of the main group. It needs no lock: the catalog refuses outdated plans.
 */
export class RangeController {
  /** Must be woken by each change of the catalog, and of the leader of the main group. */
  readonly duty: Duty;
  /** See `adviseMerge`. */
  mergeAdvice: ReturnType<typeof adviseMerge> = null;
  readonly #context: RangeControllerContext;
  readonly #splitRules = new NodeSplitRules();
  readonly #stops: KnownStops;
  #history: LoadHistory | null = null;
  /** The ranges that this controller has last written to the meta table. */
  #metaRows = "";
  /** The moves that had ended at the last round. */
  #ended: ReadonlySet<number> = new Set();
  /** By move: since when its target has had no leader. */
  readonly #stalledMs = new Map<number, number>();
  /** See `findTail`. */
  readonly #writtenMiddles = new Map<number, string>();
  /** Until this time, rounds follow soon while a group has no leader, because a split waits for a new one. */
  #awaitsGroupUntilMs = -Infinity;

  constructor(context: RangeControllerContext) {
    const backoff = { firstMs: SOON_MS, mostMs: Math.max(SOON_MS, context.limits.rangeRoundMs) };
    this.#context = context;
    this.#stops = new KnownStops(context.client);
    this.duty = context.duty("range controller", { round: () => this.#round(), wakeMs: SOON_MS, backoff });
  }

  async #round(): Promise<number> {
    const { catalogIfLeading, limits, ask } = this.#context;
    const catalog = catalogIfLeading();
    if (catalog === null || catalog.groups.length === 0)
      [this.#history, this.#metaRows, this.mergeAdvice] = [null, "", null];
    else {
      const stopped = await this.#stops.read(catalog);
      await this.#control({ ...(await readRangeView(catalog, ask, false)), stopped });
    }
    return Math.max(SOON_MS, limits.rangeRoundMs, (catalog?.groups.length ?? 0) * ROUND_MS_PER_GROUP);
  }

  async #control(view: RangeView): Promise<void> {
    const { ask, clock, client, hasChosenGroups } = this.#context;
    const { catalog } = view;
    this.mergeAdvice = null;
    const ranges = rangesOf(catalog);
    if (ranges.repair !== null || view.groups.some(({ isClosed }) => isClosed)) {
      this.duty.wake();
      this.#metaRows = "";
      return client.use(repairGroups);
    }
    const nowMs = clock.nowMs();
    const history = (this.#history ??= new LoadHistory(this.#context.limits));
    for (const { id, from, problem } of ranges.ended)
      if (problem !== "" && !this.#ended.has(id)) history.rest(from, nowMs);
    this.#ended = new Set(ranges.ended.map(({ id }) => id));
    const groups = view.groups.map((group) => history.addGroup(group, nowMs));
    const nodes = view.reports.map((report) => history.addNode(report, nowMs));
    const groupsForNodes = countGroupsForNodes(catalog);
    const isSteady = view.reports.length === catalog.nodes.filter(({ state }) => state !== "removed").length;
    const sharing = sharingOf(catalog, this.#context.limits.splitBytes);
    const steadyMs = history.addGroupsForNodes(findVotingNodes(catalog).length, sharing.groups, isSteady, nowMs);
    const groupsForNodesMs = hasChosenGroups ? -1 : steadyMs;
    if (ranges.moves.some((move) => splitReasonOf(move) === "leaders")) history.noteSpread(nowMs);
    const leadersOverloadedMs = history.addLeaders(groups, nodes, nowMs);
    if (ranges.moves.length > 0) return this.#endStalledMoves(view, nowMs);
    this.#stalledMs.clear();
    // A new group would begin with versions that the others lack, and could not give ranges back.
    const mayAddGroup = isComplete(view) && !view.groups.some(({ isUpgrading }) => isUpgrading);
    if (!mayAddGroup && nowMs < this.#awaitsGroupUntilMs) this.duty.wake();
    const limits = {
      ...this.#context.limits,
      splitBytes: await this.#chooseSplitBytes(view, groupsForNodes, steadyMs),
    };
    const isSpreading = isSteady && history.isSpreading(nowMs);
    const needsTransactions = isSpreading || leadersOverloadedMs >= 0;
    const transactions = needsTransactions ? await countTransactions(view, ask) : null;
    const planned: RangePlanView = {
      ...ranges,
      groups,
      nodes,
      groupsForNodes,
      sharing: hasChosenGroups ? null : sharing,
      layout: await this.#readLayout(view, sharing.bytesMin),
      groupsForNodesMs,
      mayAddGroup,
      mayMove: (machine) => isMovable(view, machine),
      leadingNodes: countLeadingNodes(catalog),
      leadersOverloadedMs,
      isSpreading,
      transactionsPerSecond: history.addTransactions(transactions, nowMs),
    };
    const step = planRanges(planned, limits);
    const isBusy = groups.reduce((sum, group) => sum + group.commandsPerSecond, 0) >= limits.mergeCommandsPerSecond;
    if (step === null && mayAddGroup && (isBusy || !hasChosenGroups)) this.mergeAdvice = adviseMerge(planned, limits);
    // A table that cannot be written must not prevent a merge, which may be the cure.
    try {
      if (step !== null) await client.use((quorate) => this.#begin(quorate, view, step, history, limits));
    } finally {
      if (ranges.changedAt > 0) await this.#updateTables(view);
    }
    if (step === null) await this.#replaceStillborn(view);
  }

  async #readLayout({ catalog, groups }: RangeView, bytesMin: number): Promise<RangePlanView["layout"]> {
    const { ask, hasChosenGroups, repairAfterMs } = this.#context;
    if (hasChosenGroups || !needsLayout(catalog, groups, bytesMin)) return undefined;
    return layoutOf(catalog, await readView(catalog, ask, repairAfterMs));
  }

  /** A sixth node may only be there to replace one of five, and nothing would merge the parts of a large group again. */
  async #chooseSplitBytes(view: RangeView, groupsForNodes: number, steadyMs: number): Promise<number> {
    const { ask, limits } = this.#context;
    const { splitBytes, mergeAfterMs } = limits;
    const lateBytes = lowestLateBytes([limits]);
    const isLate = groupsForNodes === 1 || (groupsForNodes === 2 && steadyMs < mergeAfterMs);
    if (!isLate || lateBytes === splitBytes) return splitBytes;
    // No group splits below two thirds of the least size, not even at its tail.
    if (view.groups.every((group) => 3 * bytesOf(group) <= 2 * splitBytes)) return lateBytes;
    return Math.max(splitBytes, lowestLateBytes([limits, ...(await this.#splitRules.read(view, ask))]));
  }

  async #replaceStillborn(view: RangeView): Promise<void> {
    const { ask, client } = this.#context;
    const stillborn = await findStillborn(view, ask);
    if (stillborn === null) return;
    if (stillborn.areEmpty) return client.use((quorate) => recreateGroups(quorate, view, stillborn, LIMIT));
    const message = `${nameGroups(stillborn.groups.map(({ group }) => group))} can never elect a leader, and no node has an entry. Restore a backup, or run: quorate group recreate`;
    throw new QuorateError("NO_LEADER", message, { outcome: "not-applied" });
  }

  async #begin(
    quorate: Quorate,
    view: RangeView,
    step: RangeStep,
    history: LoadHistory,
    limits: RangeLimits,
  ): Promise<void> {
    const plannedAt = rangesOf(view.catalog).changedAt;
    if (step.kind === "move") {
      await changeRanges(quorate, { kind: "order-move", order: step.order, cut: null, plannedAt }, LIMIT);
      return;
    }
    const { ask, clock } = this.#context;
    const { from, to } = step;
    const source = view.groups.find(({ group }) => group === from)!;
    // An import in key order can be faster than any move. Then only giving away its end stops the growth.
    const tail = step.by === "size" || step.by === "tail" ? await findTail(ask, source, this.#writtenMiddles) : null;
    const by = tail !== null && tail.spans.length > 0 ? "tail" : step.by;
    const share = by === "size" ? chooseShare(bytesOf(source), limits.splitBytes) : step.share;
    let part: Pick<MoveOrder, "spans" | "bytes">;
    if (by === "tail") part = tail!;
    else if (by === "nodes") part = await findShare(view, ask, source, share, step.shareMax);
    else part = await findLowerPart(view, ask, source, by === "leaders" ? "positions" : by, share);
    if (part.spans.length === 0 && by === "nodes") return history.noteLopsided(from, clock.nowMs());
    if (part.spans.length === 0) return by === "tail" ? undefined : history.rest(from, clock.nowMs());
    if (by === "leaders") history.noteSpread(clock.nowMs());
    if (to === null) {
      this.#awaitsGroupUntilMs = clock.nowMs() + limits.rangeRoundMs;
      const { newGroups: count = 1, newVoters } = step;
      return addEmptyGroups(quorate, ask, view, { count, isKept: false, newVoters }, LIMIT);
    }
    const order = { from, to, ...part, ...explainSplit(from, by) };
    await changeRanges(quorate, { kind: "order-move", order, cut: null, plannedAt }, LIMIT);
    if (by === "load" || by === "leaders") history.forgetNodes();
    if (by === "tail") history.noteTailSplit(from, clock.nowMs());
  }

  /** Only the leader of its target runs a move. Without one, it would prevent all other moves. */
  async #endStalledMoves({ catalog, groups }: RangeView, nowMs: number): Promise<void> {
    const { client, limits } = this.#context;
    for (const { id, to } of runnableMoves(rangesOf(catalog))) {
      if (groups.some(({ group }) => group === to)) this.#stalledMs.delete(id);
      else if (!this.#stalledMs.has(id)) this.#stalledMs.set(id, nowMs);
      else if (nowMs - this.#stalledMs.get(id)! > limits.moveRetryMs)
        await client.use((quorate) =>
          changeRanges(quorate, { kind: "end-move", id, problem: `group ${to} has no leader` }, LIMIT),
        );
    }
  }

  async #updateTables(view: RangeView): Promise<void> {
    if (view.groups.some(({ isMoving }) => isMoving)) return;
    const { client } = this.#context;
    const { root, initialCount } = rangesOf(view.catalog);
    for (const [machine, owned] of rangesByMachine(view)) {
      const hints = owned.map(({ from, end, group, revision }) => ({ from, end, group, revision }));
      const listed = root.find((entry) => entry.machine === machine)?.ranges;
      if (!coverAllKeys(hints) || (listed === undefined && describe(hints) === describe(initialHints(initialCount))))
        continue;
      const isMeta = machine === KEYSPACE_MACHINE;
      const ranges = isMeta ? hints.filter((hint) => overlaps(hint, META_KEYS)) : hints;
      if (describe(ranges) !== describe(listed ?? []))
        await client.use((quorate) => changeRanges(quorate, { kind: "set-ranges", machine, ranges }, LIMIT));
      if (!isMeta || describe(hints) === this.#metaRows) continue;
      await client.use((quorate) => writeMetaTable(quorate, hints, LIMIT));
      this.#metaRows = describe(hints);
    }
  }
}

function explainSplit(from: number, by: SplitBy): Pick<MoveOrder, "why" | "reason"> {
  if (by === "nodes" || by === "positions") return { why: "the cluster has more nodes" };
  return encodeSplitReason(from, by);
}

function describe(hints: readonly RangeHint[]): string {
  return JSON.stringify(hints.map(({ from, end, group }) => [from, end, group]));
}
