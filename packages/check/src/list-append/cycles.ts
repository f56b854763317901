import { showValue } from "../operation.ts";
import type { CycleType, Findings } from "./anomaly.ts";
import { type Edge, type Graph, LINK, PROCESS, REALTIME, RW, WR, WW } from "./graph.ts";
import { label } from "./transaction.ts";

/**
 * Telling G-single from G2 takes a search per anti-dependency, which is quadratic at worst. The
 * first search yields one of them, so this limit can hide the other, but cannot change the verdict.
 */
const CLASSIFY_STEPS_MAX = 5_000_000;

/** Reports a cycle of each type, among the dependencies and the edges of `timeKinds`. */
export function findCycles(graph: Graph, timeKinds: number, findings: Findings): void {
  const all = WW | WR | RW | timeKinds;
  const components = graph.components(all);
  if (new Set(components).size === components.length) return;
  const report = (type: CycleType, first: Edge, rest: readonly Edge[]): void => {
    const cycle = withoutHubs([first, ...rest]);
    const reasons = [...cycle.map(explain), `So ${label(first.from)} precedes itself.`];
    const suffix = timeKinds === 0 ? "" : timeKinds === PROCESS ? "-process" : "-realtime";
    findings.add(
      type,
      cycle.map(({ from }) => from),
      reasons,
      `${type}${suffix}`,
    );
  };
  const wayBack = ({ from, to }: Edge, kinds: number, ranks: Int32Array): Edge[] | null =>
    graph.path(to, from, kinds, (node) => components[node] === components[from] && ranks[node]! >= ranks[from]!);

  const [writes, flows] = [graph.components(WW | timeKinds), graph.components(all & ~RW)];
  const [write] = graph.edgesWithin(writes, WW);
  if (write) report("G0", write, wayBack(write, WW | timeKinds, writes)!);
  const [flow] = graph.edgesWithin(flows, WR);
  if (flow) report("G1c", flow, wayBack(flow, all & ~RW, flows)!);

  const missing = new Set<CycleType>(["G-single", "G2"]);
  const stepsMax = graph.steps + CLASSIFY_STEPS_MAX;
  for (const edge of graph.edgesWithin(components, RW)) {
    const single = wayBack(edge, all & ~RW, flows);
    const type = single === null ? "G2" : "G-single";
    if (missing.delete(type)) report(type, edge, single ?? wayBack(edge, all, components)!);
    if (missing.size === 0 || graph.steps > stepsMax) return;
  }
}

function withoutHubs(cycle: readonly Edge[]): Edge[] {
  const edges: Edge[] = [];
  for (const edge of cycle)
    edges.push(edge.kind === LINK ? { ...edges.pop()!, to: edge.to, later: edge.later ?? null } : edge);
  return edges;
}

function explain({ from, to, kind, key = "", earlier = null, later = null }: Edge): string {
  const [a, b] = [label(from), label(to)];
  const [list, first, second] = [key, earlier, later].map(showValue);
  const reasons: Record<number, string> = {
    [WW]: `${a} appended ${first} to ${list} before ${b} appended ${second}`,
    [WR]: `${b} read the ${first} that ${a} appended to ${list}`,
    [RW]: `${a} read ${list} without the ${second} that ${b} appended`,
    [PROCESS]: `their process finished ${a} before it began ${b}`,
    [REALTIME]: `${a} returned before ${b} began`,
  };
  return `${a} precedes ${b}: ${reasons[kind]}.`;
}
