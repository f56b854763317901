import { showBytes } from "@quorate/base";
import type { Forecast } from "@quorate/placement";

const NOTHING = "No keyed data moves to it, unless another node fails or leaves";
const DIVIDE = "To divide the data now, run: quorate group add";
const SOON = "Once all nodes have been up for splitAfterMs (by default a minute)";

/** Says what a node that was just added will get. */
export function showForecast(forecast: Forecast): string {
  switch (forecast.kind) {
    case "no-groups":
      return "The cluster has no keyed groups yet, so there is nothing to move";
    case "member":
      return "It is a member of keyed groups already, and gets the data that it lacks. See: quorate group list";
    case "upgrade":
      return "A group must be split for it, which may wait until the upgrade is complete. See: quorate upgrade status";
    case "standby":
      return "It is outside the primary site, so it can only get copies for the standby. See: quorate placement status";
    case "unknown":
      return "A leader has not reported its ranges, so it is not known what will move. See: quorate placement status";
    case "replicas":
      return "The cluster moves replicas of keyed groups to it, as far as sites and zones allow. See: quorate placement status";
    case "bytes":
      return `${SOON}, group ${forecast.group} is split, and about ${showBytes(forecast.bytes)} move to the nodes with the least data. See: quorate range list`;
    case "positions":
      return `${SOON}, the new nodes get a group, with a part of the rooms and tenants. Each small keyspace stays in one group. See: quorate range list`;
    case "chosen-groups":
      return `${NOTHING}: --groups has fixed the number of groups, and all have enough nodes. ${DIVIDE}`;
    case "fixed":
      return `${NOTHING}: the rooms of "${forecast.machine}" may not move yet. To allow it, run: quorate range allow-moves ${forecast.machine}`;
    case "small":
      return `${NOTHING}: a group is split for it only above ${showBytes(forecast.bytesMin)}. ${DIVIDE}`;
    case "shifts":
      return `Once all nodes have been up for mergeAfterMs (by default ten minutes), it gets keys of each node that has a fifth more than the mean, as far as sites and zones allow. ${DIVIDE}`;
  }
}
