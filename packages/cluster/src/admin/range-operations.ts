import { type Clock, QuorateError } from "@quorate/base";
import { catalogMachine, type Cut, type MachineRange, mayMove, type MoveOrder, rangesOf } from "@quorate/catalog";
import { pause, retryWithin, routerOf, shareTimeLimit } from "@quorate/client";
import {
  type AskNode,
  ByteShares,
  bytesOf,
  chooseCut,
  chooseMiddlePosition,
  countGroupsForBytes,
  countGroupsForNodes,
  countPositions,
  sharingOf,
  weightOf,
} from "@quorate/placement";
import { ALL_KEYS, FIRST_KEYED_GROUP, hasKey, intersect, KEYSPACE_MACHINE, overlaps } from "@quorate/ranges";
import type { Quorate } from "@quorate/sdk";
import { createAskNode } from "../groups/cluster-view.ts";
import { changeRanges } from "../runtime/group-calls.ts";
import {
  addEmptyGroups,
  findLowerPart,
  isComplete,
  type OwnedRange,
  rangesByMachine,
  type RangeView,
  readRangeView,
  survey,
} from "../ranges/range-view.ts";
import { lowestLateBytes, NodeSplitRules } from "../ranges/split-rules.ts";
import { findStillborn, recreateGroups } from "../ranges/stillborn-groups.ts";
import { clearLossReport } from "../ranges/repair-report.ts";

/** Options of {@link RangeOperator}. */
export interface RangeOperatorOptions {
  readonly clock: Clock;
  /** The time limit of each request, and of the wait for leaders. A move has none while it makes progress. */
  readonly timeoutMs: number;
  readonly onProgress?: (progress: {
    readonly bytes: number;
    readonly total: number;
    readonly problem: string;
  }) => void;
}

/** What an operation has done. */
export interface Moved {
  readonly orders: readonly MoveOrder[];
  /** Why something has stayed at its source. */
  readonly problems: readonly string[];
}

const POLL_MS = 100;

/** What an operator does with ranges. The cluster finishes an ordered move even if this process ends. */
export class RangeOperator {
  readonly #quorate: Quorate;
  readonly #options: RangeOperatorOptions;

  constructor(quorate: Quorate, options: RangeOperatorOptions) {
    this.#quorate = quorate;
    this.#options = options;
  }

  /** @param measures - whether each range gets its exact size, which takes time in a large group. */
  async read(measures: boolean = false): Promise<RangeView> {
    const catalog = await this.#quorate.machine(catalogMachine).read(null, this.#limit);
    return readRangeView(catalog, createAskNode(this.#quorate.client), measures);
  }

  /**
   * Cuts a range in `within` at `at`, and gives its upper part to an empty group.
   *
   * @param at - by default the middle of the largest range.
   */
  async split(within: MachineRange, at?: string): Promise<Moved & { readonly cut: Cut }> {
    const { machine } = within;
    const { cut, order } = await this.#plan(within, async (view, ask) => {
      const pieces = findPieces(view, within);
      const key = at ?? (await findMiddle(ask, pieces));
      if (
        rangesByMachine(view)
          .get(machine)!
          .some(({ from }) => from === key)
      )
        return { cut: { machine, key }, order: null };
      const { group, leader, end } = pieces.find((range) => hasKey(range, key))!;
      const span = { machine, from: key, end };
      const bytes = weightOf(await survey(ask, leader, { ...span, group, by: "size" }));
      const to = findEmptyGroup(view) ?? (await this.#addEmptyGroup(view));
      return {
        cut: { machine, key },
        order: { from: group, to, spans: [span], bytes, why: "an operator has split a range" },
      };
    });
    if (order !== null) return { cut, ...(await this.#move([order], cut)) };
    if (cut.key === "") throw refusal("no range can begin below this room, whose position is the first one");
    await changeRanges(this.#quorate, { kind: "add-cut", ...cut }, this.#limit);
    return { cut, orders: [], problems: [] };
  }

  /**
   * Drops cuts, and joins the ranges at them: at `at`, or else at all bounds of a tenant, or at the manual
   * cuts of a machine of rooms.
   */
  async merge(within: MachineRange, at?: string): Promise<Moved> {
    const { machine } = within;
    const view = await this.#readSettled(within);
    const pieces = findPieces(view, within);
    const { cuts } = rangesOf(view.catalog);
    const isJoined = (key: string): boolean =>
      at === undefined
        ? machine === KEYSPACE_MACHINE || cuts.some((cut) => cut.machine === machine && cut.key === key)
        : key === at;
    const dropped = at === undefined ? within : { machine, from: at, end: `${at}\0` };
    const hasCut = cuts.some((cut) => cut.machine === machine && hasKey(dropped, cut.key));
    if (at !== undefined && !hasCut && !pieces.slice(1).some(({ from }) => from === at))
      throw refusal("no range begins at this key. To see the bounds: quorate range list");
    // A cut at the start of the tenant has given it a group of its own. It returns to the range below.
    const below = rangesByMachine(view)
      .get(machine)!
      .find(({ end }) => end === within.from);
    const rejoins =
      below !== undefined &&
      cuts.some((cut) => cut.machine === machine && cut.key === within.from && hasKey(dropped, cut.key));
    await changeRanges(this.#quorate, { kind: "drop-cuts", within: dropped }, this.#limit);
    const orders: MoveOrder[] = [];
    let to = rejoins ? below.group : pieces[0]!.group;
    for (const [index, { group, from, end, bytes }] of pieces.entries()) {
      if (index > 0 && !isJoined(from)) to = group;
      if (group !== to)
        orders.push({ from: group, to, spans: [{ machine, from, end }], bytes, why: "an operator has merged ranges" });
    }
    return this.#move(orders, null);
  }

  /** Adds groups, each of which takes half of a largest group. `fixed`: the machines that may not move. */
  async addGroups(
    count: number,
  ): Promise<Moved & { readonly groups: readonly number[]; readonly fixed: readonly string[] }> {
    const before = await this.#readSettled();
    const fixed = [...rangesByMachine(before).keys()].filter((machine) => !mayMove(before.catalog, machine));
    const hasMovableKeys = before.groups.some(({ ranges }) =>
      ranges.some(({ machine, keys }) => keys > 0 && !fixed.includes(machine)),
    );
    if (fixed.length > 0 && !hasMovableKeys) throw noConsent(fixed[0]!);
    await addEmptyGroups(this.#quorate, this.#ask, before, { count, isKept: true }, this.#limit);
    const groups = Array.from(
      { length: count },
      (_, index) => FIRST_KEYED_GROUP + before.catalog.groups.length + index,
    );
    const all = { orders: [] as MoveOrder[], problems: [] as string[] };
    for (const waiting = [...groups]; waiting.length > 0;) {
      const orders = await this.#plan(undefined, (view, ask) => planHalves(view, ask, waiting));
      waiting.splice(0, orders.length);
      if (orders.length === 0)
        all.problems.push(`no group can be divided any more, so ${waiting.splice(0).length} groups stay empty`);
      const { problems } = await this.#move(orders, null);
      all.orders.push(...orders);
      all.problems.push(...problems);
    }
    return { groups, fixed, ...all };
  }

  /**
   * Empties the smallest groups into the others, and drops all cuts.
   *
   * @param count - how many keep keys; by default, as many as the nodes and the data call for.
   */
  async mergeGroups(count?: number): Promise<Moved & { readonly groups: readonly number[] }> {
    const view = await this.#readSettled();
    const rules = await new NodeSplitRules().read(view, this.#ask);
    const forPositions = countGroupsForNodes(view.catalog);
    const earlyBytes = Math.min(...rules.map((each) => each.splitBytes));
    const splitBytes = forPositions === 1 ? lowestLateBytes(rules) : earlyBytes;
    const sharing = rules.some(({ addsGroups }) => addsGroups) ? sharingOf(view.catalog, earlyBytes) : null;
    const shares = new ByteShares({ ...view, sharing, mayMove: (machine) => mayMove(view.catalog, machine) });
    const forNodes = Math.max(forPositions, shares.wanted);
    const forBytes = countGroupsForBytes(bytesOf({ ranges: view.groups.flatMap(({ ranges }) => ranges) }), splitBytes);
    const { orders, groups, largestBytes } = planMerges(view, count ?? Math.max(forNodes, forBytes));
    if (orders.length > 0 && groups.length < forNodes && rules.some(({ addsGroups }) => addsGroups))
      throw refusal(
        `the cluster has nodes for ${forNodes} groups, so it would split them again. To prevent that, restart its nodes with --groups`,
      );
    if (largestBytes > splitBytes)
      throw refusal(`a group would get ${largestBytes} bytes, and be split again at ${splitBytes}. Raise --count`);
    const fixed = orders.flatMap(({ spans }) => spans).find(({ machine }) => !mayMove(view.catalog, machine));
    if (fixed !== undefined) throw noConsent(fixed.machine);
    for (const machine of new Set(orders.length === 0 ? [] : rangesOf(view.catalog).cuts.map((cut) => cut.machine)))
      await changeRanges(this.#quorate, { kind: "drop-cuts", within: { machine, ...ALL_KEYS } }, this.#limit);
    const problems: string[] = [];
    for (const order of orders) problems.push(...(await this.#move([order], null)).problems);
    return { groups, orders, problems };
  }

  /** Creates the groups anew that can never elect their first leader, waits for their leaders, and returns them. */
  async recreateGroups(acceptsLoss: boolean): Promise<readonly number[]> {
    const view = await this.read();
    if (isComplete(view)) throw refusal("all groups have a leader, so none needs to be created anew");
    const stillborn = await findStillborn(view, this.#ask);
    if (stillborn === null)
      throw refusal(
        "a group without a leader may still elect one, or a node may have entries of it. Start or replace all nodes that are down. See: quorate group list",
      );
    if (!stillborn.areEmpty && !acceptsLoss)
      throw refusal(
        "no node has an entry of these groups, but their replaced or damaged disks may have had some. If their rooms and keyspaces have never taken a write, add --accept-loss",
      );
    await recreateGroups(this.#quorate, view, stillborn, this.#limit);
    await this.#readSettled();
    return stillborn.groups.map(({ group }) => group);
  }

  async allowMoves(machine: string): Promise<void> {
    const { nodes } = await this.#quorate.machine(catalogMachine).read("without-groups", this.#limit);
    if (!nodes.some(({ keyed }) => keyed.includes(machine))) throw unknownMachine(machine);
    await changeRanges(this.#quorate, { kind: "allow-moves", machine }, this.#limit);
  }

  async clearReport(): Promise<void> {
    await clearLossReport(this.#quorate, this.#limit);
  }

  get #limit(): { readonly timeoutMs: number } {
    return { timeoutMs: this.#options.timeoutMs };
  }

  /** For the nodes that have just sent a report. */
  get #ask(): AskNode {
    return createAskNode(this.#quorate.client, this.#options.timeoutMs);
  }

  #readSettled(within?: MachineRange): Promise<RangeView> {
    return this.#plan(within, (view) => Promise.resolve(view));
  }

  /**
   * Calls `plan` once no move is under way, and each group has a leader. If a leader is busy or gone, reads the ranges
   * and calls it again.
   */
  async #plan<T>(within: MachineRange | undefined, plan: (view: RangeView, ask: AskNode) => Promise<T>): Promise<T> {
    const { clock } = this.#options;
    const { client } = this.#quorate;
    // This creates the groups if the cluster has none.
    if (within?.machine === KEYSPACE_MACHINE) await routerOf(client).locate(within.machine, within.from, this.#limit);
    for (; ; await pause(clock, POLL_MS)) {
      const remaining = shareTimeLimit(clock, this.#limit, 0);
      const planned = await retryWithin(clock, this.#limit, async (limit) => {
        const catalog = await this.#quorate.machine(catalogMachine).read(null, remaining());
        if (catalog.groups.length === 0)
          throw refusal("the cluster has no keyed groups: it has neither rooms nor keyspaces");
        if (within !== undefined && catalog.inMainGroup.includes(within.machine))
          throw refusal(`the rooms of "${within.machine}" are in the main group, whose data never moves`);
        // The time limit begins again after them.
        if (rangesOf(catalog).moves.length > 0) return null;
        const ask = createAskNode(client, limit.timeoutMs);
        const view = await readRangeView(catalog, ask, false);
        if (!isComplete(view) || view.groups.some(({ isClosed, isMoving }) => isClosed || isMoving)) {
          const why =
            "some groups have no leader, wait for a repair, or run an older release. See: quorate group list, quorate upgrade status";
          throw new QuorateError("NO_LEADER", why, { outcome: "not-applied" });
        }
        if (within !== undefined && !rangesByMachine(view).has(within.machine)) throw unknownMachine(within.machine);
        if (within !== undefined && !mayMove(catalog, within.machine)) throw noConsent(within.machine);
        return { result: await plan(view, ask) };
      });
      if (planned !== null) return planned.result;
    }
  }

  async #addEmptyGroup(view: RangeView): Promise<number> {
    await addEmptyGroups(this.#quorate, this.#ask, view, { count: 1, isKept: false }, this.#limit);
    const group = findEmptyGroup(await this.#readSettled());
    if (group !== undefined) return group;
    throw new QuorateError("TOO_STALE", "another split took the new group. Try again", { outcome: "not-applied" });
  }

  async #move(orders: readonly MoveOrder[], cut: Cut | null): Promise<Moved> {
    const { clock, onProgress } = this.#options;
    const ids: number[] = [];
    for (const order of orders)
      ids.push(await changeRanges(this.#quorate, { kind: "order-move", order, cut, plannedAt: null }, this.#limit));
    const total = orders.reduce((sum, { bytes }) => sum + bytes, 0);
    for (; ; await pause(clock, POLL_MS)) {
      const catalog = await this.#quorate.machine(catalogMachine).read("without-groups", this.#limit);
      const { moves, ended } = rangesOf(catalog);
      const open = moves.filter(({ id }) => ids.includes(id));
      const problems = ended.filter(({ id, problem }) => ids.includes(id) && problem !== "");
      if (open.length === 0)
        return { orders, problems: problems.map(({ from, problem }) => `group ${from}: ${problem}`) };
      if (onProgress === undefined) continue;
      const running = (await readRangeView(catalog, createAskNode(this.#quorate.client), false)).reports.flatMap(
        (report) => report.moves,
      );
      const left = open.map(({ id, bytes }) => Math.max(0, bytes - (running.find((run) => run.id === id)?.bytes ?? 0)));
      const problem = running.find((run) => ids.includes(run.id) && run.problem !== "")?.problem ?? "";
      onProgress({ bytes: total - left.reduce((sum, bytes) => sum + bytes, 0), total, problem });
    }
  }
}

async function findMiddle(ask: AskNode, pieces: readonly OwnedRange[]): Promise<string> {
  const surveys = await Promise.all(pieces.map((piece) => survey(ask, piece.leader, { ...piece, by: "size" })));
  const [largest] = surveys.sort((one, other) => weightOf(other) - weightOf(one));
  const key =
    chooseCut(largest!, false) ?? (pieces[0]!.machine === KEYSPACE_MACHINE ? null : chooseMiddlePosition(largest!));
  if (key === null) throw refusal("no range here has two keys that can be divided. Name the place with --at");
  return key;
}

/** Plans moves to the first of `targets`. A group with less than half of the largest must wait for the next call. */
async function planHalves(view: RangeView, ask: AskNode, targets: readonly number[]): Promise<readonly MoveOrder[]> {
  const sources = view.groups
    .map((group) => ({ group, bytes: bytesOf(group), positions: countPositions(group.ranges) }))
    .sort((one, other) => other.bytes - one.bytes || other.positions - one.positions);
  const orders: MoveOrder[] = [];
  for (const { group, bytes } of sources) {
    if (orders.length === targets.length || (orders.length > 0 && bytes < orders[0]!.bytes)) break;
    const half = await findLowerPart(view, ask, group, "share");
    if (half.spans.length > 0)
      orders.push({ from: group.group, to: targets[orders.length]!, ...half, why: "an operator has added a group" });
  }
  return orders;
}

/** `largestBytes` is the size of the largest group that gets keys. */
function planMerges(
  view: RangeView,
  count: number,
): { orders: readonly MoveOrder[]; groups: readonly number[]; largestBytes: number } {
  let largestBytes = 0;
  const used = view.groups
    .filter(({ ranges }) => ranges.length > 0)
    .map(({ group, ranges }) => ({ group, ranges, bytes: bytesOf({ ranges }) }))
    .sort((one, other) => other.bytes - one.bytes);
  const kept = used.slice(0, count);
  const orders = used.slice(count).map(({ group, ranges, bytes }) => {
    const target = kept.reduce((least, each) => (each.bytes < least.bytes ? each : least));
    largestBytes = Math.max(largestBytes, (target.bytes += bytes));
    const spans = ranges.map(({ machine, from, end }) => ({ machine, from, end }));
    return { from: group, to: target.group, spans, bytes, why: "an operator has merged groups" };
  });
  return { orders, largestBytes, groups: kept.map(({ group }) => group).sort((one, other) => one - other) };
}

function findPieces(view: RangeView, within: MachineRange): readonly OwnedRange[] {
  const ranges = rangesByMachine(view).get(within.machine)!;
  return ranges.filter((range) => overlaps(range, within)).map((range) => ({ ...range, ...intersect(range, within) }));
}

function findEmptyGroup({ groups }: RangeView): number | undefined {
  return groups.find(({ ranges }) => ranges.length === 0)?.group;
}

function refusal(why: string): QuorateError {
  return new QuorateError("BAD_OPTION", why, { outcome: "not-applied" });
}

function noConsent(machine: string): QuorateError {
  return refusal(`the rooms of "${machine}" may not move yet. To allow it, run: quorate range allow-moves ${machine}`);
}

function unknownMachine(machine: string): QuorateError {
  return new QuorateError("UNKNOWN_MACHINE", `the cluster has no keyed machine "${machine}"`, {
    outcome: "not-applied",
    detail: {
      machine,
    },
  });
}
