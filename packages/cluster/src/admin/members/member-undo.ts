import { type CatalogNode, type CatalogState, zoneWithSite } from "@quorate/catalog";

/** Says why the placement controller may move the leadership of the main group away from `node`; null if it will not. */
export function explainUndoneTransfer({ nodes, sites }: CatalogState, node: number): string | null {
  const { state, site = "" } = findPresent(nodes, node) ?? {};
  const { leaders = [] } = sites ?? {};
  const undone = `the cluster may soon choose another leader, because node ${node}`;
  if (state === "drained" || state === "leaving")
    return `${undone} is ${state}. To end that, run: quorate node add ${node}`;
  if (leaders.length === 0 || leaders.includes(site)) return null;
  return `${undone} is not in a site of leaders (${leaders.join(", ")}). To change them, see: quorate site set --help`;
}

/** Says why the placement controller may take a vote away again once `node` has joined `voters`; null if it will not. */
export function explainUndoneVote(
  { nodes, sites, standby }: CatalogState,
  node: number,
  voters: readonly number[],
): string | null {
  // A node that joins has not registered yet, so its place is known only afterwards.
  const added = findPresent(nodes, node);
  if (added === undefined) return null;
  const undone = "the cluster may soon take a vote away again, because";
  if (added.state === "leaving") return `${undone} node ${node} is leaving. To end that, run: quorate node add ${node}`;
  if (standby !== undefined && added.site !== standby.primary)
    return `${undone} node ${node} is not in the primary site, ${standby.primary}. To swap the roles, see: quorate site switchover --help`;
  const all = [...new Set([...voters, node])].flatMap((voter) => findPresent(nodes, voter) ?? []);
  const countIn = (site: string | undefined): number => all.filter((voter) => voter.site === site).length;
  const large = all.find(({ site }) => site !== undefined && 2 * countIn(site) >= all.length);
  if (sites?.replicas !== undefined && all.length > sites.replicas && large !== undefined)
    return `${undone} site ${large.site} has half of the voters, and ${sites.replicas} replicas are set. See: quorate site set --help`;
  const others = all.filter((voter) => voter !== added);
  const inZone = (place: CatalogNode): number =>
    place.zone === "" ? 0 : others.filter((voter) => zoneWithSite(voter) === zoneWithSite(place)).length;
  const inSite = ({ site }: CatalogNode): number => others.filter((voter) => voter.site === site).length;
  const better = nodes
    .filter((each) => each.state === "up" && !all.includes(each))
    .filter(({ site }) => standby === undefined || site === standby.primary)
    .find((each) => (inSite(each) - inSite(added) || inZone(each) - inZone(added)) < 0);
  if (better === undefined) return null;
  return `${undone} the site or zone of node ${better.node} has fewer voters than that of node ${node}`;
}

function findPresent(nodes: readonly CatalogNode[], node: number): CatalogNode | undefined {
  return nodes.find((each) => each.node === node && each.state !== "removed");
}
