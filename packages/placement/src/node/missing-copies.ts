import type { ReplicaState } from "@quorate/log";
import { countWantedVoters } from "../groups.ts";

/**
 * Returns the keyed groups that this node leads, and that have fewer voters than a cluster of this
 * size should give them. Each node of the cluster is a member of the main group.
 *
 * @param replicas - see `SiteSettings.replicas`.
 */
export function findGroupsLackingVoters(
  main: ReplicaState | undefined,
  keyed: readonly ReplicaState[],
  replicas: number | undefined,
): readonly ReplicaState[] {
  if (main === undefined) return [];
  const { voters, nonVoters, standby } = main.membership.members;
  const wanted = countWantedVoters(voters.length + (standby === undefined ? nonVoters.length : 0), replicas);
  return keyed.filter(({ role, membership }) => role === "leader" && membership.members.voters.length < wanted);
}
