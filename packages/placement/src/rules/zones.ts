import { MAIN_GROUP } from "../groups.ts";
import { crowdingOf, leastCrowding } from "../crowding.ts";
import type { PlanDraft } from "../plan-draft.ts";
import { copyFor } from "../replacement.ts";

/** Plans copies, so that the voters of each group are in as many zones as possible. */
export function spreadOverZones(draft: PlanDraft): void {
  const { present } = draft.nodes;
  const { withoutZone, hasSites, withoutSite } = draft.nodes;
  // While only some nodes have a site, those of one zone may seem to be in two.
  if (withoutZone.length === present.length || (hasSites && withoutSite.length > 0)) return;
  if (withoutZone.length > 0)
    return draft.notes.add(
      `Replicas do not move between zones, because these nodes have no zone: ${withoutZone.join(", ")}.`,
    );
  const zones = new Set(present.map(({ node }) => draft.nodes.zoneOf(node))).size;
  for (const group of draft.groups) {
    if (group.group === MAIN_GROUP || !draft.isChangeable(group)) continue;
    if (crowdingOf(draft.nodes, group) <= leastCrowding(group.voters.length, zones)) continue;
    copyFor(draft, group, "crowded");
  }
}
