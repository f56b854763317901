import type { DurableState, MembershipEpoch } from "@quorate/paxos";
import { logCorrupt } from "../errors.ts";
import type { SnapshotHead } from "../wal/group-log.ts";

/**
 * Returns the state from which the engine starts. It combines the header of the newest snapshot
 * with everything in the log above that snapshot. If the power failed right after a checkpoint, the
 * log may still have entries that the snapshot covers. These entries are left out.
 *
 * @param initialMembership - the members that the group started with, at slot 0.
 * @throws QuorateError `LOG_CORRUPT` if the log was trimmed up to a snapshot that is missing.
 */
export function findStartingPoint(
  group: number,
  recovered: DurableState,
  head: SnapshotHead | null,
  initialMembership: MembershipEpoch,
): DurableState {
  const base = head?.slot ?? 0;
  if (base < recovered.base) {
    const why = `the log of group ${group} begins after slot ${recovered.base}, but the newest readable snapshot covers slot ${base}`;
    throw logCorrupt(`snapshot of group ${group}`, 0, why);
  }
  const first = head?.membership ?? initialMembership;
  // A replica that had left may remember members that a failover has lost.
  const isLater = ({ slot, members }: MembershipEpoch): boolean =>
    slot > first.slot && (members.timeline ?? 0) >= (first.members.timeline ?? 0);
  return {
    ...recovered,
    promised: Math.max(recovered.promised, first.floor),
    base,
    memberships: [first, ...recovered.memberships.filter(isLater)],
    accepted: recovered.accepted.filter((entry) => entry.slot > base),
    chosenTo: Math.max(recovered.chosenTo, base),
    faulty: recovered.faulty.filter((slot) => slot > base),
  };
}
