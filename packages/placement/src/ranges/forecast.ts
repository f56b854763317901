import { type CatalogState, mayMove } from "@quorate/catalog";
import { REPLICAS } from "../limits.ts";
import { countPositions } from "./choose-cut.ts";
import { countGroupsForNodes, findVotingNodes } from "./group-count.ts";
import { bytesOf, type GroupRanges, type SplitRules } from "./report.ts";
import { ByteShares, sharingOf } from "./share-bytes.ts";

/** What the planners will give to a node that was added, or why they will give it nothing. */
export type Forecast =
  | { readonly kind: "member" | "standby" | "replicas" | "positions" }
  | { readonly kind: "no-groups" | "unknown" | "upgrade" | "chosen-groups" | "shifts" }
  | { readonly kind: "bytes"; readonly group: number; readonly bytes: number }
  | { readonly kind: "fixed"; readonly machine: string }
  | { readonly kind: "small"; readonly bytesMin: number };

/** @param rules - those of the leader of the main group; undefined if it has not answered. */
export function forecastFor(
  node: number,
  { catalog, groups }: { readonly catalog: CatalogState; readonly groups: readonly GroupRanges[] },
  rules: SplitRules | undefined,
): Forecast {
  const voting = findVotingNodes(catalog);
  if (catalog.groups.length === 0) return { kind: "no-groups" };
  if (catalog.standby !== undefined && voting.every((each) => each.node !== node)) return { kind: "standby" };
  if (rules === undefined || groups.length < catalog.groups.length) return { kind: "unknown" };
  const coverAllNodes = (count: number): boolean => count * (catalog.sites?.replicas ?? REPLICAS) >= voting.length;
  const isMovable = (machine: string): boolean => mayMove(catalog, machine);
  const sharing = sharingOf(catalog, rules.splitBytes);
  const shares = new ByteShares({ groups, sharing, mayMove: isMovable });
  const [source] = rules.addsGroups ? shares.findSources() : [];
  if (source !== undefined) {
    const bytes = bytesOf({ ranges: source.ranges.filter(({ machine }) => isMovable(machine)) });
    return { kind: "bytes", group: source.group, bytes: Math.round(bytes * shares.shareOf(source)) };
  }
  if (coverAllNodes(groups.filter(({ ranges }) => ranges.length > 0).length)) return { kind: "replicas" };
  if (!rules.addsGroups) return { kind: "chosen-groups" };
  const filled = groups.flatMap(({ ranges }) => ranges).filter(({ keys }) => keys > 0);
  if (filled.length > 0 && !filled.some(({ machine }) => isMovable(machine)))
    return { kind: "fixed", machine: filled[0]!.machine };
  if (groups.filter(({ ranges }) => countPositions(ranges) > 0).length < countGroupsForNodes(catalog))
    return { kind: "positions" };
  const isSmall = bytesOf({ ranges: filled }) <= sharing.bytesMin;
  return isSmall ? { kind: "small", bytesMin: sharing.bytesMin } : { kind: "shifts" };
}
