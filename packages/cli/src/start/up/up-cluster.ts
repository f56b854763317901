import { join } from "node:path";

import type { LinkShapes } from "@quorate/net/node";
import type { LiveSites } from "@quorate/sdk";
import type { UpLayout, UpNode } from "./up-layout.ts";
import { UpReplica, type UpReplicaOptions } from "./up-replica.ts";

/** The name of the cluster of `quorate up`. */
export const LOCAL_CLUSTER = "quorate-local";
const ARBITER_CLUSTER = "quorate-local-arbiter";

/** Options of {@link UpCluster}. */
export interface UpClusterOptions extends Pick<UpReplicaOptions, "env" | "onEnded"> {
  readonly layout: UpLayout;
  /** Gets one folder for each node. */
  readonly data: string;
  /** The id of a node that is not started. */
  readonly without?: number | undefined;
  /** More arguments of `quorate serve`, for all nodes but the arbiter. */
  readonly args: readonly string[];
}

/** The processes of a cluster on this machine, and the links between their sites. The constructor starts them. */
export class UpCluster {
  readonly replicas: readonly UpReplica[];
  readonly arbiter: UpReplica | null;
  readonly #options: UpClusterOptions;
  /** The links that are cut (see `linkName`). */
  readonly #cuts = new Set<string>();

  constructor(options: UpClusterOptions) {
    const { layout, data, without, args, env } = options;
    this.#options = options;
    this.replicas = layout.nodes
      .filter(({ id }) => id !== without)
      .map((node) => this.#start(node, LOCAL_CLUSTER, layout.nodes, join(data, `${node.id}`), args, env));
    const { arbiter } = layout;
    this.arbiter = arbiter && this.#start(arbiter, ARBITER_CLUSTER, [arbiter], join(data, "arbiter"), [], {});
  }

  /** The replicas and the arbiter. */
  get processes(): readonly UpReplica[] {
    return this.arbiter === null ? this.replicas : [...this.replicas, this.arbiter];
  }

  get endpoints(): readonly string[] {
    return this.replicas.map(({ endpoint }) => endpoint);
  }

  /** What the live page needs for its buttons. */
  get sites(): LiveSites {
    return {
      rttMs: this.#options.layout.rttMs,
      arbiter: this.arbiter?.state ?? null,
      cuts: [...this.#cuts].map((name) => name.split(",")),
    };
  }

  /**
   * Performs the action of a button on the live page. Returns why it failed; empty if it succeeded.
   *
   * @param target - for `cut` and `mend`, two sites with a comma between them. For the actions of
   * `UpReplica` with the suffix `-site`, a site. Otherwise the id of a node.
   */
  act(action: string, target: string): string {
    if (action === "cut" || action === "mend") return this.#changeLink(target.split(","), action === "cut");
    if (!action.endsWith("-site"))
      return this.replicas.find(({ id }) => `${id}` === target)?.act(action) ?? `there is no node ${target}`;
    const failures = this.inSite(target).map((replica) => replica.act(action.slice(0, -"-site".length)));
    // Some of the nodes may be in that state already.
    return failures.includes("") ? "" : (failures[0] ?? `there is no site ${target}`);
  }

  inSite(site: string): readonly UpReplica[] {
    return this.processes.filter((replica) => replica.site === site);
  }

  /** Returns the links from a process in `site` to the nodes of all other sites. */
  linksFrom(site: string | undefined): LinkShapes {
    const { nodes, arbiter, rttMs } = this.#options.layout;
    const others = [...nodes, ...(arbiter === null ? [] : [arbiter])].filter((node) => node.site !== site);
    return Object.fromEntries(
      others.map((node) => [node.address, { rttMs, isCut: this.#cuts.has(linkName([site!, node.site!])) }]),
    );
  }

  async stop(): Promise<void> {
    for (const replica of this.processes) await replica.stop();
  }

  #changeLink(sites: readonly string[], isCut: boolean): string {
    if (new Set(sites).size !== 2 || sites.length !== 2 || sites.some((site) => this.inSite(site).length === 0))
      return `there is no link between ${sites.join(" and ")}`;
    if (isCut) this.#cuts.add(linkName(sites));
    else this.#cuts.delete(linkName(sites));
    for (const replica of this.processes) replica.updateLinks();
    return "";
  }

  #start(
    { id, address, site, zone, etcd }: UpNode,
    cluster: string,
    nodes: readonly UpNode[],
    data: string,
    more: readonly string[],
    env: UpReplicaOptions["env"],
  ): UpReplica {
    const peers = nodes.map((node) => `${node.id}=${node.address}`).join(",");
    const args = ["--cluster", cluster, "--id", `${id}`, "--data", data, "--peers", peers, ...more];
    if (etcd !== undefined) args.push("--etcd", etcd);
    if (zone !== undefined) args.push("--zone", zone);
    if (site !== undefined && cluster === LOCAL_CLUSTER) args.push("--site", site);
    const { onEnded } = this.#options;
    return new UpReplica({ id, address, site, data, args, env, links: () => this.linksFrom(site), onEnded });
  }
}

function linkName(sites: readonly string[]): string {
  return sites.toSorted().join(",");
}
