import { pause } from "../../packages/cli/src/tools/bench/load.ts";
import type { LocalSites } from "./local-sites.ts";

/** A kind of fault. */
export interface Fault {
  readonly name: string;
  readonly per: "node" | "site" | "link";
  /** Begins the fault at a target of the kind `per`. Returns the function that ends it. */
  begin(cluster: LocalSites, target: string): Promise<() => Promise<void>>;
}

/** Returns the `begin` of a fault that two actions of the live page begin and end. */
function actions(begin: string, end: string): Fault["begin"] {
  return async (cluster, target) => {
    cluster.act(begin, target);
    // The nodes need a moment to learn of a cut.
    await pause(10);
    return () => Promise.resolve(cluster.act(end, target));
  };
}

/** Returns the `begin` of a fault that ends the process of a node. */
function restart(isOrderly: boolean): Fault["begin"] {
  return async (cluster, target) => {
    const replica = cluster.processes.replicas.find(({ id }) => `${id}` === target)!;
    if (isOrderly) await replica.stop();
    else cluster.act("kill", target);
    return () => cluster.restart([replica]);
  };
}

/** A machine or site that loses power resets no connection, so these faults freeze processes. */
export const FAULTS: readonly Fault[] = [
  { name: "kill", per: "node", begin: restart(false) },
  { name: "silent node", per: "node", begin: actions("freeze", "resume") },
  { name: "upgrade", per: "node", begin: restart(true) },
  { name: "cut link", per: "link", begin: actions("cut", "mend") },
  { name: "lost site", per: "site", begin: actions("freeze-site", "resume-site") },
];

/** Returns all nodes, sites or links of a cluster, as the actions of the live page name them. */
export function targetsOf({ processes }: LocalSites, per: Fault["per"]): readonly string[] {
  const sites = [...new Set(processes.processes.map(({ site }) => site!))];
  if (per === "node") return processes.replicas.map(({ id }) => `${id}`);
  return per === "site"
    ? sites
    : sites.flatMap((one, index) => sites.slice(index + 1).map((other) => `${one},${other}`));
}
