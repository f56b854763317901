import { QuorateError } from "@quorate/base";
import { catalogMachine } from "@quorate/catalog";
import { RangeOperator } from "@quorate/cluster";
import {
  ALL_KEYS,
  intersect,
  KEYSPACE_MACHINE,
  META_KEYS,
  positionBound,
  type Span,
  spanOfPrefix,
  tenantPrefix,
} from "@quorate/ranges";
import type { VirtualCluster } from "../../../world/virtual-cluster.ts";
import type { Random } from "../../../world/facts/random.ts";
import type { ScenarioRun } from "../scenario.ts";
import type { GroupGhost } from "./group-ghost.ts";
import { type MoveTarget, ORDERS, type Target } from "../workloads/workload.ts";

const LIMIT = { timeoutMs: 2_000 };
const ALL_ORDERS = { machine: KEYSPACE_MACHINE, ...spanOfPrefix(tenantPrefix(ORDERS, "")) };
const GROUPS_MAX = 6;

export interface Moves {
  readonly ghost: GroupGhost;
  readonly targets: readonly Target[];
  readonly endMs: number;
  /** Tells several periods of moves in one run apart. */
  readonly round: number;
}

export interface Move {
  readonly machine: string;
  readonly span: Span;
  readonly from: number;
  readonly to: number;
}

/** Draws a move of a span with `target` to another group. Returns null if it has no owner now. */
export function drawMove(ghost: GroupGhost, target: Target, random: Random): Move | null {
  const owner = ghost.findOwner(target);
  const others = ghost.groups.filter((group) => group !== owner?.group);
  if (owner === undefined || others.length === 0) return null;
  const { from, end } = smallestSpanOf(target);
  const span = { from: random.pick([from, from, ALL_KEYS.from]), end: random.pick([end, ALL_KEYS.end]) };
  return { machine: target.machine, span: intersect(span, owner.span), from: owner.group, to: random.pick(others) };
}

export function createMoveTarget(run: ScenarioRun, cluster: VirtualCluster, ghost: GroupGhost): MoveTarget {
  const random = run.random("staged moves");
  return async (target, group) => {
    const drawn = drawMove(ghost, target, random);
    if (drawn === null || drawn.from === group) return null;
    const move = { ...drawn, span: intersect(drawn.span, smallestSpanOf(target)), to: group ?? drawn.to };
    return (await cluster.node(1).moveSlice(move)).kind === "moved" ? move : null;
  };
}

function smallestSpanOf({ machine, key }: Target): Span {
  if (machine === KEYSPACE_MACHINE) return spanOfPrefix(key);
  const position = Number.parseInt(key.slice(0, 4), 16);
  return { from: positionBound(position), end: positionBound(position + 1) };
}

/** Splits and merges ranges, adds groups and orders moves until `endMs`. Its last operation may take longer. */
export async function operate(
  run: ScenarioRun,
  cluster: VirtualCluster,
  { ghost, targets, endMs, round }: Moves,
): Promise<void> {
  const random = run.random(`operator ${round}`);
  const admin = cluster.connect();
  const operator = new RangeOperator(admin, { clock: admin.process.clock, ...LIMIT });
  for (; run.world.nowMs < endMs; await run.world.sleep(random.below(200))) {
    const target = random.below(10) === 0 ? { machine: KEYSPACE_MACHINE, key: META_KEYS.from } : random.pick(targets);
    const isOrder = target.key.startsWith(ALL_ORDERS.from);
    const within = target.machine === KEYSPACE_MACHINE ? ALL_ORDERS : { machine: target.machine, ...ALL_KEYS };
    const kind = random.pick(
      ghost.groups.length < GROUPS_MAX ? ["split", "add", "merge", "move", "move"] : ["merge", "move"],
    );
    const move = drawMove(ghost, target, random);
    try {
      if (kind === "split") await operator.split(within, isOrder ? target.key : undefined);
      if (kind === "add") await operator.addGroups(1);
      if (kind === "merge") await operator.merge(within);
      if (kind !== "move") run.hit(`operator's ${kind} ended`);
      else if (move !== null) {
        const { machine, span, from, to } = move;
        const order = { from, to, spans: [{ machine, ...span }], bytes: 0, why: "by chance" };
        await admin.machine(catalogMachine).call({ kind: "order-move", order, cut: null, plannedAt: null }, LIMIT);
      }
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
    }
  }
  await admin.close();
}

/** Lets any nodes drive moves at the same time, as a deposed leader and its successor do. */
export async function driveMoves(
  run: ScenarioRun,
  cluster: VirtualCluster,
  { ghost, targets, endMs, round }: Moves,
): Promise<void> {
  const random = run.random(`moves ${round}`);
  const gapMs = random.pick([100, 300]);
  for (; run.world.nowMs < endMs; await run.world.sleep(random.below(gapMs))) {
    const node = random.pick(cluster.nodes);
    const move = drawMove(ghost, random.pick(targets), random);
    if (move !== null && node.replica() !== undefined)
      node.process!.clock.after(0, () => run.spawn(node.moveSlice(move)));
  }
}
