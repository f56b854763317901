import type { Member, Members } from "../membership/members.ts";

export function standbyReplicasOf({ nonVoters }: Members): readonly Member[] {
  return nonVoters.filter(({ isStandby }) => isStandby === true);
}

/** Whether a leader of these members waits for standby replicas, unless it has fallen back. */
export function isSynchronous(members: Members): boolean {
  return (
    members.standby !== undefined && members.standby.mode !== "performance" && standbyReplicasOf(members).length > 0
  );
}

/** Returns `member` without the flag of a standby replica. */
export function plainMember({ node, incarnation, zone }: Member): Member {
  return { node, incarnation, zone };
}
