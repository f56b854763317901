import type { NodeReport } from "@quorate/placement";
import { MAIN_GROUP } from "@quorate/ranges";
import type { LiveReplica } from "@quorate/sdk";

/** Returns the replicas of a node for the live page; none if the node has no keyed groups. */
export function toLiveReplicas({ groups }: NodeReport): readonly LiveReplica[] {
  const replicas = groups.filter(
    // A new replica also has the role `removed`, until its first copy of the data is complete.
    ({ role, arriving: [, total] }) => role !== "stopped" && (role !== "removed" || total > 0),
  );
  if (replicas.every(({ group }) => group === MAIN_GROUP)) return [];
  return replicas.map(({ group, role, membership: { members }, arriving: [received, total] }) => ({
    group,
    leads: role === "leader",
    arrived: total > 0 ? Math.round((received / total) * 100) / 100 : role === "fetching" ? 0 : 1,
    members: role === "leader" ? [...members.voters, ...members.nonVoters].map(({ node }) => node) : [],
  }));
}
