import type { CatalogState } from "@quorate/catalog";
import { roundTripCodecs } from "../messages/round-trips.ts";
import { Links } from "../sites/links.ts";
import { type SiteStatus, siteStatusOf } from "../sites/site-status.ts";
import { type AskNode, readView, TOPICS, WITH_NEW_FIELDS } from "./read-cluster.ts";
import { type StandbyReport, standbyReportCodec } from "../messages/standby-report.ts";
import { type StandbyStatus, standbyStatusOf } from "../standby/standby-status.ts";

/**
 * Asks all nodes for their reports and round trips.
 *
 * @param probeArbiter - returns `Findings.withoutArbiter`.
 */
export async function readSiteStatus(
  catalog: CatalogState,
  ask: AskNode,
  probeArbiter: (catalog: CatalogState, ask: AskNode) => Promise<readonly number[]> = () => Promise.resolve([]),
): Promise<SiteStatus> {
  const { standby } = catalog;
  const present = catalog.nodes.filter(({ state }) => state !== "removed").map(({ node }) => node);
  const [view, links, standbyReports, withoutArbiter] = await Promise.all([
    readView(catalog, ask),
    readLinks(present, ask),
    readStandbyReports(standby === undefined ? [] : present, ask),
    probeArbiter(catalog, ask),
  ]);
  const groupCount = catalog.groups.length + 1;
  const status = siteStatusOf(view, groupCount, links, { standbyReports, withoutArbiter });
  if (standby === undefined) return status;
  return { ...status, standby: standbyStatusOf(view, standby, groupCount, standbyReports, { links, withoutArbiter }) };
}

/** Returns null if the cluster has no standby site. */
export async function readStandbyStatus(catalog: CatalogState, ask: AskNode): Promise<StandbyStatus | null> {
  if (catalog.standby === undefined) return null;
  const present = catalog.nodes.filter(({ state }) => state !== "removed").map(({ node }) => node);
  const [view, reports] = await Promise.all([readView(catalog, ask), readStandbyReports(present, ask)]);
  return standbyStatusOf(view, catalog.standby, catalog.groups.length + 1, reports);
}

/** Returns the reports of those of `nodes` that answer. */
export async function readStandbyReports(
  nodes: readonly number[],
  ask: AskNode,
): Promise<ReadonlyMap<number, StandbyReport>> {
  const answers = await Promise.allSettled(
    nodes.map(
      async (node) => [node, standbyReportCodec.decode(await ask(node, TOPICS.standby, WITH_NEW_FIELDS))] as const,
    ),
  );
  return new Map(answers.flatMap((answer) => (answer.status === "fulfilled" ? [answer.value] : [])));
}

/** Lets each of these nodes measure its round trips to the others. */
export async function readLinks(nodes: readonly number[], ask: AskNode): Promise<Links> {
  const answers = await Promise.allSettled(
    nodes.map(async (node) => {
      const request = roundTripCodecs.request.encode(nodes.filter((other) => other !== node));
      return [node, roundTripCodecs.answer.decode(await ask(node, TOPICS.roundTrips, request))] as const;
    }),
  );
  // A node that is down shows in its missing report. One of an older release cannot measure.
  return new Links(new Map(answers.flatMap((answer) => (answer.status === "fulfilled" ? [answer.value] : []))));
}
