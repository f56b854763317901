import { nodesBySite, type SiteSettings } from "@quorate/catalog";
import { forecastWithout } from "../forecast/forecast.ts";
import { type Findings, situationOf } from "../forecast/situation.ts";
import type { WriteObstacle } from "../forecast/write-obstacle.ts";
import { MAIN_GROUP, readGroups } from "../groups.ts";
import { Nodes } from "../nodes.ts";
import type { View } from "../view.ts";
import type { Links } from "./links.ts";
import type { StandbyStatus } from "../standby/standby-status.ts";

/** How the cluster fares, now or after a failure. */
export interface Survival {
  /** The groups that have no quorum, or must wait for their standby. */
  readonly stopped: readonly number[];
  /** How many more nodes may fail, whichever they are; −1 if a group has stopped. */
  readonly spareNodes: number;
}

/** One site in a {@link SiteStatus}. */
export interface SiteState {
  readonly name: string;
  readonly nodes: readonly number[];
  /** The nodes that have sent no report. */
  readonly silent: readonly number[];
  /** The number of its replicas that vote, over all groups. */
  readonly voters: number;
  /** The number of groups that its nodes lead. */
  readonly leads: number;
  readonly leadsMainGroup: boolean;
  /** The state after the loss of this site. Nodes without a site count as lost, too: they may be there. */
  readonly ifLost: Survival;
}

/** The link between two sites. */
export interface SiteLink {
  readonly sites: readonly [string, string];
  /** The median round trip between their nodes; null if none of them reach each other. */
  readonly rttMs: number | null;
}

/** The sites of a cluster, and which failures it survives with the voters that run now. */
export interface SiteStatus {
  /** With the defaults of the settings that were never chosen. */
  readonly settings: SiteSettings & Required<Pick<SiteSettings, "replicas" | "leaders">>;
  /** The number of groups, including the main group. */
  readonly groups: number;
  readonly sites: readonly SiteState[];
  readonly links: readonly SiteLink[];
  readonly withoutSite: readonly number[];
  readonly now: Survival;
  /** The nodes that run, but do not count, because they cannot store a write. Absent if there are none. */
  readonly cannotStore?: readonly { readonly node: number; readonly obstacle: WriteObstacle }[];
  /** Whether all groups keep a quorum, whichever site is lost. */
  readonly survivesAnySite: boolean;
  /** Present if the cluster has a standby site. The other fields describe the cluster without a failover. */
  readonly standby?: StandbyStatus;
}

/** @param groupCount - the number of groups, including the main group. A group without reports has stopped. */
export function siteStatusOf(view: View, groupCount: number, links: Links, findings: Findings = {}): SiteStatus {
  const nodes = new Nodes(view);
  const groups = readGroups(nodes);
  const voters = groups.flatMap((group) => group.voters.map(({ member }) => member.node));
  // A voter of the main group may not have registered yet.
  const known = new Set([...nodes.present.map(({ node }) => node), ...voters]);
  const withoutSite = [...known].filter((node) => nodes.find(node)?.site === undefined);
  const situation = situationOf(view, { ...findings, groupCount, links });
  const survivalAfter = (lost: readonly number[]): Survival => {
    const { stopped, spareNodes } = forecastWithout(situation, lost);
    return { stopped, spareNodes };
  };
  const sites = [...nodesBySite(nodes.present)].map(([name, inSite]): SiteState => {
    const ids = inSite.map(({ node }) => node);
    const led = groups.filter(({ leader }) => ids.includes(leader));
    return {
      name,
      nodes: ids,
      silent: inSite.filter(({ report }) => report === null).map(({ node }) => node),
      voters: voters.filter((node) => ids.includes(node)).length,
      leads: led.length,
      leadsMainGroup: led.some(({ group }) => group === MAIN_GROUP),
      ifLost: survivalAfter([...ids, ...withoutSite]),
    };
  });
  const cannotStore = situation.nodes.flatMap(({ node, obstacle }) => (obstacle === "none" ? [] : { node, obstacle }));
  return {
    settings: { leaders: [], ...view.sites, replicas: view.replicas },
    groups: groupCount,
    sites,
    links: sites.flatMap((one, index) => sites.slice(index + 1).map((other) => linkBetween(one, other, links))),
    withoutSite,
    now: survivalAfter([]),
    ...(cannotStore.length === 0 ? {} : { cannotStore }),
    survivesAnySite: sites.length > 0 && sites.every(({ ifLost }) => ifLost.stopped.length === 0),
  };
}

function linkBetween(one: SiteState, other: SiteState, links: Links): SiteLink {
  const rttMs = links.rttMs(one.nodes, other.nodes);
  return { sites: [one.name, other.name], rttMs: rttMs === null ? null : Math.round(rttMs * 10) / 10 };
}
