import { describeSurvival, type SiteState, type SiteStatus } from "@quorate/placement";
import type { ObservedCluster } from "./observed.ts";
import type { Verdict } from "./verdict.ts";

type Processes = Pick<ObservedCluster, "processes">;

/** Returns whether a node of a site works. `quorate up` knows sooner than the reports. */
export function isWorking({ processes }: Processes, { silent }: SiteState, node: number): boolean {
  return !silent.includes(node) && (processes?.[node] ?? "runs") === "runs";
}

/** Returns whether no node of a site works. */
export function isLost(cluster: Processes, site: SiteState): boolean {
  return !site.nodes.some((node) => isWorking(cluster, site, node));
}

/** Restates a verdict about nodes in terms of sites. */
export function judgeSites(
  verdict: Verdict,
  cluster: Pick<ObservedCluster, "leader" | "processes">,
  status: SiteStatus | null,
): Verdict {
  if (status === null || status.sites.length === 0) return verdict;
  const { sites, links, now } = status;
  const advice = describeSurvival(status).join(" ");
  const lost = sites.filter((site) => isLost(cluster, site)).map(({ name }) => name);
  const cuts = links.filter((link) => link.rttMs === null && !link.sites.some((name) => lost.includes(name)));
  const troubles = [
    ...(lost.length === 0
      ? []
      : [lost.length === 1 ? `Site ${lost[0]} is lost.` : `Sites ${lost.join(" and ")} are lost.`]),
    ...cuts.map(({ sites: [one, other] }) => `The link between ${one} and ${other} is cut.`),
  ].join(" ");
  const leader = cluster.leader?.report;
  if (verdict.mood === "bad" || now.stopped.length > 0) {
    const sentence = `${troubles} ${now.stopped.length > 0 ? "Writes wait." : verdict.sentence}`.trim();
    return { ...verdict, mood: "bad", sentence, advice: now.stopped.length > 0 ? advice : verdict.advice };
  }
  if (troubles === "" && verdict.mood !== "good") return { ...verdict, advice };
  const leads = `node ${leader?.node}${leader?.site === undefined ? "" : ` in ${leader.site}`} leads`;
  if (troubles !== "") return { ...verdict, mood: "warn", sentence: `${troubles} Writes go on, and ${leads}.`, advice };
  const all =
    sites.length === 1 ? "The site works" : sites.length === 2 ? "Both sites work" : `All ${sites.length} sites work`;
  return { ...verdict, sentence: `${all}, and ${leads}.`, advice };
}
