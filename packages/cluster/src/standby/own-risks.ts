import type { CatalogState } from "@quorate/catalog";
import { forecastWithout, Links, readArbiterAndPermit, type StandbyReport, type StandbyRisk } from "@quorate/placement";
import { findHeardNodes } from "../groups/heard-nodes.ts";
import type { StandbyContext } from "./context.ts";

/**
 * Returns the risks that this node sees, in the sites and in the groups that it leads. It asks no other node, because
 * the metrics must not wait for a site that is down.
 */
export function findOwnRisks(
  { node: self, host, replicas }: StandbyContext,
  catalog: CatalogState,
  report: StandbyReport,
): readonly StandbyRisk[] {
  const heard = [self, ...findHeardNodes(host)];
  const nodes = catalog.nodes
    .filter(({ state }) => state !== "removed")
    .map(({ node, site }) => ({
      node,
      site,
      isUp: heard.includes(node),
      obstacle: "none" as const,
      ...readArbiterAndPermit(node === self ? report : undefined),
    }));
  const groups = replicas()
    .map((replica) => replica.state())
    .filter(({ role }) => role === "leader")
    .map(({ group, membership: { members } }) => {
      const sync = report.groups.find((each) => each.group === group)?.state;
      return { group, leader: self, members, running: heard, caughtUp: heard, sync };
    });
  return forecastWithout({ standby: catalog.standby, nodes, groups, links: new Links(new Map()) }, []).risks;
}
