/** Says why faults that the user has listed have never struck. */
import type { AnyOptions, ApplicationFault } from "../options.ts";
import { NAMES } from "./names.ts";

/** Returns one phrase for each reason, such as "duplicate needs processes". */
export function explainUnstruck(options: AnyOptions, struck: ReadonlySet<ApplicationFault>): string[] {
  const byNeed = new Map<string, ApplicationFault[]>();
  for (const name of new Set(options.faults)) {
    if (struck.has(name)) continue;
    const need = findNeed(name, options);
    byNeed.getOrInsert(need, []).push(name);
  }
  return [...byNeed].map(([need, names]) => `${names.join(", ")} ${names.length === 1 ? "needs" : "need"} ${need}`);
}

function findNeed(name: ApplicationFault, { nodes, processes, seconds }: AnyOptions): string {
  const { needs, nodesMin = 0, occasion, occasionWithoutNodes } = NAMES[name];
  const hasNodes = nodes !== 0;
  const hasProcesses = processes !== undefined;
  const isMet = {
    nothing: true,
    nodes: hasNodes,
    processes: hasProcesses,
    "nodes or processes": hasNodes || hasProcesses,
  };
  if (!isMet[needs]) return needs;
  if (seconds === 0) return "more than 0 seconds";
  if (nodes !== undefined && nodes < nodesMin) return `at least ${nodesMin} nodes`;
  const lacking = occasion ?? (hasNodes ? undefined : occasionWithoutNodes);
  return lacking === undefined ? "more seeds or a longer load" : `${lacking} (or more seeds)`;
}
