import type { CatalogState } from "@quorate/catalog";
import { type SiteStatus, siteStatusOf } from "../sites/site-status.ts";
import { type StandbyStatus, standbyStatusOf } from "../standby/standby-status.ts";
import { type AskNode, readView } from "./read-cluster.ts";
import { presentNodesOf, type ProbeArbiter, readFindings } from "./read-findings.ts";

/** Asks all nodes for their reports and round trips. */
export async function readSiteStatus(
  catalog: CatalogState,
  ask: AskNode,
  probeArbiter?: ProbeArbiter,
): Promise<SiteStatus> {
  const { standby } = catalog;
  const [view, findings] = await Promise.all([
    readView(catalog, ask),
    readFindings(catalog, ask, [presentNodesOf(catalog)], probeArbiter),
  ]);
  const { groupCount, links, standbyReports } = findings;
  const status = siteStatusOf(view, groupCount, links, findings);
  if (standby === undefined) return status;
  return { ...status, standby: standbyStatusOf(view, standby, groupCount, standbyReports, findings) };
}

/** Returns null if the cluster has no standby site. Callers poll it, so a cut link shows only in the leaders' reports. */
export async function readStandbyStatus(catalog: CatalogState, ask: AskNode): Promise<StandbyStatus | null> {
  if (catalog.standby === undefined) return null;
  const [view, findings] = await Promise.all([readView(catalog, ask), readFindings(catalog, ask, [])]);
  return standbyStatusOf(view, catalog.standby, findings.groupCount, findings.standbyReports, findings);
}
