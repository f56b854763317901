import { explainMissingSites } from "@quorate/catalog";
import { describeObstacles } from "../forecast/write-obstacle.ts";
import { MAIN_GROUP } from "../groups.ts";
import type { SiteState, SiteStatus } from "./site-status.ts";
import { describeFailover, describeStandby } from "../standby/standby-status.ts";

/** Says what the loss of a site would do, such as "the main group stops". */
export function describeLoss({ name, ifLost }: SiteState, { groups, standby }: SiteStatus): string {
  const { stopped, spareNodes } = ifLost;
  if (name === standby?.primary) return describeFailover(standby);
  if (name === standby?.standby && stopped.length > 0) return "calls wait";
  if (stopped.length > 0) return `${nameStopped(stopped, groups)} ${stopped.length === 1 ? "stops" : "stop"}`;
  return spareNodes === 0 ? "the cluster continues" : `the cluster continues, with ${countNodes(spareNodes)} to spare`;
}

/** Returns sentences that say which failures the cluster survives now, and how to survive more. */
export function describeSurvival(status: SiteStatus): readonly string[] {
  const sentences = status.standby === undefined ? describeWithoutStandby(status) : describeStandby(status.standby);
  if (status.cannotStore === undefined) return sentences;
  const obstacles = describeObstacles(status.cannotStore).join(", ");
  return [...sentences, `Some nodes cannot store writes: ${obstacles}. See: quorate status`];
}

function describeWithoutStandby(status: SiteStatus): readonly string[] {
  const { now, groups, withoutSite } = status;
  const missing = explainMissingSites(withoutSite.map((node) => ({ node })));
  const advice = missing === "" ? adviseOn(status) : `It is not known what fails together: ${missing}.`;
  const { length } = now.stopped;
  const verdict =
    length > 0
      ? `There is no quorum for ${nameStopped(now.stopped, groups)}. Start the nodes that are down, or mend the links.`
      : describeSpares(status);
  return advice === "" ? [verdict] : [verdict, advice];
}

function describeSpares({ sites, now: { spareNodes }, survivesAnySite }: SiteStatus): string {
  const nodes = spareNodes === 0 ? "" : `any ${countNodes(spareNodes)}`;
  if (survivesAnySite) return `The cluster survives the loss of any one site${nodes === "" ? "" : `, or of ${nodes}`}.`;
  const needed = sites.filter(({ ifLost }) => ifLost.stopped.length > 0).map(({ name }) => name);
  const aboutSites = needed.length === 0 ? "" : `The cluster does not survive the loss of ${needed.join(" or ")}. `;
  return `${aboutSites}${nodes === "" ? "The failure of one more node may stop it." : `It survives the loss of ${nodes}.`}`;
}

function adviseOn({ sites, links, settings, survivesAnySite, cannotStore }: SiteStatus): string {
  const isDegraded = sites.some(({ silent }) => silent.length > 0) || links.some(({ rttMs }) => rttMs === null);
  if (survivesAnySite || isDegraded || cannotStore !== undefined) return "";
  if (sites.length < 3) return "To survive the loss of any site without a failover, add nodes in a third site.";
  const moves = "Replicas may still be moving: see quorate placement status.";
  if (!sites.some(({ ifLost }) => ifLost.stopped.includes(MAIN_GROUP))) return moves;
  return `${moves} To let the cluster choose the voters of the main group, run: quorate site set --replicas ${settings.replicas}`;
}

function nameStopped(stopped: readonly number[], groups: number): string {
  if (groups > 1 && stopped.length === groups) return `all ${groups} groups`;
  const keyed = stopped.filter((group) => group !== MAIN_GROUP).length;
  const names = [
    ...(keyed < stopped.length ? ["the main group"] : []),
    ...(keyed > 0 ? [`${keyed} of ${groups - 1} keyed groups`] : []),
  ];
  return names.join(" and ");
}

function countNodes(count: number): string {
  return count === 1 ? "one node" : `${count} nodes`;
}
