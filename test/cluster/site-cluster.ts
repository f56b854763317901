import { catalogMachine } from "@quorate/catalog";
import { createAskNode } from "@quorate/cluster";
import { readSiteStatus, type SiteStatus } from "@quorate/placement";
import {
  type ClusterOptions,
  createCluster,
  type VirtualClient,
  type VirtualCluster,
  type VirtualNode,
} from "./virtual-cluster.ts";

/** A virtual cluster over several sites. */
export interface SiteCluster {
  readonly cluster: VirtualCluster;
  /** A client that is close to all sites. */
  readonly operator: VirtualClient;
  inSite(site: string): VirtualNode[];
  siteOf(node: VirtualNode): string;
  status(): Promise<SiteStatus>;
  /** Returns the first status for which `holds` is true. */
  untilStatus(holds: (status: SiteStatus) => boolean): Promise<SiteStatus>;
}

/** Starts one node for each item of `sites`, with a round trip of `rttMs` between different sites. */
export async function startSites(
  scope: Parameters<typeof createCluster>[0],
  { sites, rttMs = 0, ...options }: ClusterOptions & { readonly sites: readonly string[]; readonly rttMs?: number },
): Promise<SiteCluster> {
  const cluster = createCluster(scope, {
    nodes: sites.length,
    perNode: ({ id }) => ({ site: sites[id - 1] }),
    ...options,
  });
  while (cluster.nodes.length < sites.length) cluster.addMachine();
  const siteOf = ({ id }: VirtualNode): string => sites[id - 1]!;
  const inSite = (site: string): VirtualNode[] => cluster.nodes.filter((node) => siteOf(node) === site);
  const names = [...new Set(sites)];
  for (const [index, site] of names.entries())
    cluster.world.delay(inSite(site), names.slice(index + 1).flatMap(inSite), rttMs / 2);
  const first = cluster.nodes.slice(0, options.nodes);
  await Promise.all(first.map((node) => node.start()));
  const operator = cluster.connect({ endpoints: first.map(({ endpoint }) => endpoint) });
  const status = async (): Promise<SiteStatus> =>
    readSiteStatus(
      await operator.machine(catalogMachine).read(null, { level: "stale" }),
      createAskNode(operator.client),
    );
  const untilStatus = async (holds: (status: SiteStatus) => boolean): Promise<SiteStatus> => {
    for (const endMs = cluster.world.nowMs + 60_000; ; await cluster.world.sleep(1_000)) {
      const last = await status();
      if (holds(last)) return last;
      if (cluster.world.nowMs > endMs) throw new Error(`never true: ${String(holds)} for ${JSON.stringify(last)}`);
    }
  };
  await untilStatus((now) => now.sites.flatMap(({ nodes }) => nodes).length === first.length);
  return { cluster, operator, inSite, siteOf, status, untilStatus };
}
