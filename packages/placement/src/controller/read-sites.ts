import type { CatalogState } from "@quorate/catalog";
import { roundTripCodecs } from "../messages/round-trips.ts";
import { Links } from "../sites/links.ts";
import { type SiteStatus, siteStatusOf } from "../sites/site-status.ts";
import { type AskNode, readView, TOPICS } from "./read-cluster.ts";

/** Asks all nodes for their reports and round trips. */
export async function readSiteStatus(catalog: CatalogState, ask: AskNode): Promise<SiteStatus> {
  const present = catalog.nodes.filter(({ state }) => state !== "removed").map(({ node }) => node);
  const [view, links] = await Promise.all([readView(catalog, ask), readLinks(present, ask)]);
  return siteStatusOf(view, catalog.groups.length + 1, links);
}

/** Lets each of these nodes measure its round trips to the others. */
async function readLinks(nodes: readonly number[], ask: AskNode): Promise<Links> {
  const answers = await Promise.allSettled(
    nodes.map(async (node) => {
      const request = roundTripCodecs.request.encode(nodes.filter((other) => other !== node));
      return [node, roundTripCodecs.answer.decode(await ask(node, TOPICS.roundTrips, request))] as const;
    }),
  );
  // A node that is down shows in its missing report. One of an older release cannot measure.
  return new Links(new Map(answers.flatMap((answer) => (answer.status === "fulfilled" ? [answer.value] : []))));
}
