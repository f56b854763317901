import { type Check, checkList, nameNodes } from "@quorate/base";
import type { CatalogNode, CatalogState, SiteSettings } from "./catalog-state.ts";
import type { CatalogExtension } from "./extension.ts";

/** What {@link isSiteName} accepts, in words. */
export const SITE_NAME_RULE = "1 to 64 letters, digits, dots, hyphens and underscores, without a hyphen at the start";
/** The values of `SiteSettings.replicas`. */
export const REPLICA_COUNTS: readonly number[] = [3, 5];
const SITES_MAX = 1_023;

/** Changes the settings in `change`, and keeps the others. */
export interface SetSites {
  readonly kind: "set-sites";
  readonly change: SiteSettings;
}

/** The result of {@link SetSites}. */
export interface SitesResult {
  readonly kind: "sites";
  /** The settings after the command. */
  readonly settings: SiteSettings;
  /** Why nothing has changed, for people; empty if the change was made. */
  readonly refusal: string;
}

/** Names of sites occur in lists such as `east=3,west=3`, and as arguments of commands. */
export function isSiteName(name: unknown): name is string {
  return typeof name === "string" && /^[\w.][\w.-]{0,63}$/.test(name);
}

export const checkSiteName: Check<string> = (value) => {
  if (!isSiteName(value)) throw new TypeError(`expected the name of a site: ${SITE_NAME_RULE}`);
  return value;
};

const checkSiteNames: Check<readonly string[]> = checkList(checkSiteName, SITES_MAX);

const checkSiteSettings: Check<SiteSettings> = (value) => {
  if (typeof value !== "object" || value === null) throw new TypeError("expected the settings of the sites");
  const { replicas, leaders } = value as Readonly<Record<string, unknown>>;
  if (replicas !== undefined && !REPLICA_COUNTS.includes(replicas as number))
    throw new TypeError(`expected ${REPLICA_COUNTS.join(" or ")} replicas`);
  return {
    ...(replicas === undefined ? {} : { replicas: replicas as number }),
    ...(leaders === undefined ? {} : { leaders: [...new Set(checkSiteNames(leaders))] }),
  };
};

export const siteCommands: CatalogExtension<SetSites, SitesResult> = {
  kinds: ["set-sites"],
  check: (command) => ({ kind: "set-sites", change: checkSiteSettings(command["change"]) }),
  apply: setSites,
};

/** Returns the nodes of each site, in the order of the names. Leaves out nodes without a site. */
export function nodesBySite<N extends Pick<CatalogNode, "site">>(
  nodes: readonly N[],
): ReadonlyMap<string, readonly N[]> {
  const names = [...new Set(nodes.flatMap(({ site }) => site ?? []))].sort();
  return new Map(names.map((name) => [name, nodes.filter(({ site }) => site === name)]));
}

/** Refuses settings that cannot work with the nodes that stay in the cluster. */
function setSites(state: CatalogState, { change }: SetSites): readonly [CatalogState, SitesResult] {
  const nodes = state.nodes.filter((node) => node.state === "up" || node.state === "drained");
  const refusal =
    explainBadReplicas(nodes, change) ||
    explainBadLeaders(nodes, change) ||
    explainConflict({ ...state, sites: change });
  if (refusal !== "") return [state, { kind: "sites", settings: state.sites ?? {}, refusal }];
  const settings = { ...state.sites, ...change };
  return [
    { ...state, sites: settings },
    { kind: "sites", settings, refusal },
  ];
}

function explainBadReplicas(nodes: readonly CatalogNode[], { replicas }: SiteSettings): string {
  if (replicas === undefined) return "";
  if (nodes.length < replicas)
    return `${replicas} replicas need ${replicas} nodes, and the cluster has ${nodes.length}. Add nodes first`;
  const sites = [...nodesBySite(nodes)];
  if (sites.length === 0) return "";
  const withoutSite = explainMissingSites(nodes);
  // With one or two sites, no number of replicas survives the loss of each.
  if (withoutSite !== "" || sites.length < 3) return withoutSite;
  const minority = (replicas - 1) / 2;
  if (sites.reduce((sum, [, inSite]) => sum + Math.min(minority, inSite.length), 0) >= replicas) return "";
  const [largest] = sites.reduce((most, other) => (other[1].length > most[1].length ? other : most));
  return (
    `with ${replicas} replicas, site ${largest} would have the majority of each group, so its loss would stop the cluster. ` +
    `Add a node to another site first, or keep 3 replicas`
  );
}

function explainBadLeaders(nodes: readonly CatalogNode[], { leaders = [] }: SiteSettings): string {
  if (leaders.length === 0) return "";
  const sites = nodesBySite(nodes);
  const unknown = leaders.find((site) => !sites.has(site));
  const withoutSite = explainMissingSites(nodes);
  if (withoutSite !== "" || unknown === undefined) return withoutSite;
  return `no node is in site ${unknown}. The sites are ${[...sites.keys()].join(", ")}`;
}

/** Returns which nodes have no site, and what to do; empty if all have one. */
export function explainMissingSites(nodes: readonly Pick<CatalogNode, "node" | "site">[]): string {
  const ids = nodes.flatMap(({ node, site }) => (site === undefined ? [node] : [])).sort((one, other) => one - other);
  if (ids.length === 0) return "";
  return `${nameNodes(ids)} ${ids.length === 1 ? "has" : "have"} no site. Start each node with --site`;
}

/** Returns why the settings of the sites do not fit the standby; empty if they do, or if there is none. */
export function explainConflict(state: CatalogState): string {
  const { standby, sites: { replicas = 0, leaders = [] } = {} } = state;
  if (standby === undefined) return "";
  if (leaders.length > 0)
    return "with a standby, all leaders are in the primary site. To lift the other choice, run: quorate site set --leaders '*'";
  const count = state.nodes.filter(
    (node) => node.site === standby.primary && (node.state === "up" || node.state === "drained"),
  ).length;
  return replicas > Math.max(3, count)
    ? `${replicas} replicas need ${replicas} nodes in the primary site, and ${standby.primary} has ${count}`
    : "";
}
