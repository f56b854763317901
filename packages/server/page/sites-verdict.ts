import { showDuration } from "@quorate/base";
import {
  describeFailover,
  describeRisk,
  describeSurvival,
  type SiteState,
  type SiteStatus,
  type StandbyStatus,
} from "@quorate/placement";
import type { ObservedCluster } from "./observed.ts";
import { adviseOnReturn, type Verdict } from "./verdict.ts";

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
  ofNodes: Verdict,
  cluster: Pick<ObservedCluster, "leader" | "processes">,
  status: SiteStatus | null,
): Verdict {
  if (status === null || status.sites.length === 0) return ofNodes;
  const { sites, links, now, standby } = status;
  const verdict = withProblems(ofNodes, standby?.risks.map(describeRisk) ?? []);
  const advice = standby === undefined ? describeSurvival(status).join(" ") : adviseOnStandby(standby, sites, cluster);
  const lost = sites.filter((site) => isLost(cluster, site)).map(({ name }) => name);
  const cuts = links.filter((link) => link.rttMs === null && !link.sites.some((name) => lost.includes(name)));
  const troubles = [
    ...(lost.length === 0
      ? []
      : [lost.length === 1 ? `Site ${lost[0]} is lost.` : `Sites ${lost.join(" and ")} are lost.`]),
    ...cuts.map(({ sites: [one, other] }) => `The link between ${one} and ${other} is cut.`),
  ].join(" ");
  const leader = cluster.leader?.report;
  if (now.stopped.length > 0 || standby?.groups.waiting !== undefined)
    return { ...verdict, mood: "bad", sentence: `${troubles} Writes wait.`.trim(), advice };
  if (verdict.mood === "bad") return { ...verdict, sentence: `${troubles} ${verdict.sentence}`.trim() };
  if (standby !== undefined && sites.length === 1 && standby.timeline > 0)
    return {
      ...verdict,
      mood: "warn",
      sentence: `Site ${standby.primary} has taken over, and has no standby.`,
      advice,
    };
  if (troubles === "" && ofNodes.mood !== "good") return { ...verdict, advice };
  const leads = `node ${leader?.node}${leader?.site === undefined ? "" : ` in ${leader.site}`} leads`;
  if (troubles !== "") return { ...verdict, mood: "warn", sentence: `${troubles} Writes go on, and ${leads}.`, advice };
  const all =
    sites.length === 1 ? "The site works" : sites.length === 2 ? "Both sites work" : `All ${sites.length} sites work`;
  return { ...verdict, sentence: `${all}, and ${leads}.`, advice };
}

function withProblems(verdict: Verdict, problems: readonly string[]): Verdict {
  const mood = problems.length > 0 && verdict.mood === "good" ? "warn" : verdict.mood;
  return { ...verdict, mood, problems: [...verdict.problems, ...problems] };
}

function adviseOnStandby(status: StandbyStatus, sites: readonly SiteState[], { processes }: Processes): string {
  const { primary, standby, mode, arbiter, failoverAfterMs, groups } = status;
  if (groups.waiting !== undefined) return `They wait for ${standby}. To go on without it, run: quorate site fall-back`;
  if (groups["no-leader"] === undefined) return `If ${primary} is lost, ${describeFailover(status)}.`;
  const nodes = sites.find(({ name }) => name === primary)?.nodes ?? [];
  const hasEnded = nodes.every((node) => (processes?.[node] ?? "ended") === "ended");
  const remedy = hasEnded ? `Start ${primary} again` : adviseOnReturn(nodes, processes);
  if (status.failover === "impossible") return `${remedy}. Too few nodes of ${standby} run for a failover.`;
  if (arbiter === "" || mode === "performance" || failoverAfterMs === 0)
    return `${remedy}, or fail over to ${standby}.`;
  return `If ${standby} was in sync and reaches the arbiter, it takes over after ${showDuration(failoverAfterMs)}.`;
}
