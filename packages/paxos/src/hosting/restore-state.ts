import { type DurableRecord, type DurableState, emptyDurableState } from "../acceptor/record.ts";
import type { Entry } from "../entry.ts";
import { checkMembers } from "../membership/members-codec.ts";
import type { Members } from "../membership/members.ts";
import type { WriteUnit } from "./codec.ts";

/**
 * Returns the state for `createEngine`, from all that this node has written. A new node has no writes.
 *
 * @param firstMembers - the members with which the group was formed, also after they have changed.
 * @throws RangeError if the members are invalid, or if the writes are not numbered 1, 2, 3 and so on.
 */
export function restoreState(firstMembers: Members, writes: Iterable<WriteUnit>): DurableState {
  const problem = checkMembers(firstMembers);
  if (problem !== null) throw new RangeError(`restoreState: the members are invalid: ${problem}.`);
  const state = emptyDurableState(firstMembers);
  const votes = new Map<number, Entry>();
  let lastUnit = 0;
  for (const { unit, records } of writes) {
    if (unit !== lastUnit + 1) {
      const advice = "Pass the result of decodeRecords for every write, in order: each may hold a vote.";
      throw new RangeError(`restoreState: expected write ${lastUnit + 1}, but got ${unit}. ${advice}`);
    }
    lastUnit = unit;
    for (const record of records) {
      Object.assign(state, changesOf(record, state));
      if (record.kind !== "accepted") continue;
      const { entry } = record;
      if (entry.ballot >= (votes.get(entry.slot)?.ballot ?? 0)) votes.set(entry.slot, entry);
    }
  }
  return { ...state, accepted: [...votes.values()].sort((one, other) => one.slot - other.slot), unit: lastUnit };
}

/** Like the recovery of `quorate/log`, it counts each vote and each floor as a promise. */
function changesOf(record: DurableRecord, state: DurableState): Partial<DurableState> {
  switch (record.kind) {
    case "promised":
      return { promised: Math.max(state.promised, record.ballot) };
    case "accepted":
      return {
        promised: Math.max(state.promised, record.entry.ballot),
        faulty: state.faulty.filter((slot) => slot !== record.entry.slot),
      };
    case "members": {
      const { membership } = record;
      return {
        promised: Math.max(state.promised, membership.floor),
        memberships: [...state.memberships.filter(({ slot }) => slot < membership.slot), membership],
        chosenTo: Math.max(state.chosenTo, membership.slot),
      };
    }
    case "chosen":
      return { chosenTo: Math.max(state.chosenTo, record.slot) };
    case "faulty":
      return { faulty: record.slots };
    case "heard":
      return { heard: record.peers };
    case "lease":
      return { leaseMsMax: record.leaseMsMax, oldestLeaseMembershipSlot: record.membershipSlot };
  }
}
