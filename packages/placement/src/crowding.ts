import { VOTERS_MAX } from "@quorate/paxos";
import type { GroupState } from "./groups.ts";
import type { Nodes } from "./nodes.ts";

/**
 * Returns the crowding of a group: the number of pairs of voters that are in the same zone. It is 0
 * if each voter is in a zone of its own. With four voters in two zones, it is 2 if there are two in
 * each zone, and 3 if there are three and one.
 */
export function crowdingOf(nodes: Nodes, { voters }: GroupState): number {
  const twice = voters.reduce((sum, { member }) => sum + othersInZone(nodes, voters, member.node, member.node), 0);
  return twice / 2;
}

/** Returns the lowest possible crowding of a group with this number of voters and zones. */
export function leastCrowding(voters: number, zones: number): number {
  const each = Math.floor(voters / zones);
  const fuller = voters % zones;
  return (fuller * each * (each + 1) + (zones - fuller) * each * (each - 1)) / 2;
}

/**
 * Returns by how much the crowding of a group rises if the voter on node `from` is replaced by one
 * on node `to`. Sites count before zones.
 */
export function crowdingRise(nodes: Nodes, { voters }: GroupState, from: number, to: number): number {
  return crowdingAt(nodes, voters, from, to) - crowdingAt(nodes, voters, from, from);
}

/** Like `crowdingRise`, but ignores zones. */
export function siteCrowdingRise(nodes: Nodes, { voters }: GroupState, from: number, to: number): number {
  return siteCrowdingAt(nodes, voters, from, to) - siteCrowdingAt(nodes, voters, from, from);
}

/** Returns how bad a place `node` is for one more voter; lower is better. Ignores the voter on node `except`. */
export function crowdingAt(nodes: Nodes, voters: GroupState["voters"], except: number, node: number): number {
  return VOTERS_MAX * siteCrowdingAt(nodes, voters, except, node) + othersInZone(nodes, voters, except, node);
}

/**
 * Among sites with the same number of voters, a site of leaders is better: it needs a voter to lead, and
 * with more voters, fewer answers must come from far away.
 */
function siteCrowdingAt(nodes: Nodes, voters: GroupState["voters"], except: number, node: number): number {
  const site = nodes.find(node)?.site;
  if (site === undefined) return 0;
  const others = voters.filter(({ member }) => member.node !== except && nodes.find(member.node)?.site === site);
  return 2 * others.length - (nodes.isInLeaderSite(node) ? 1 : 0);
}

/** Returns how many voters are in the zone of `node`. Does not count the voter on node `except`. */
export function othersInZone(nodes: Nodes, voters: GroupState["voters"], except: number, node: number): number {
  const zone = nodes.zoneOf(node);
  let count = 0;
  for (const { member } of voters) if (member.node !== except && nodes.zoneOf(member.node) === zone) count++;
  return count;
}
