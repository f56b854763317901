import type { StoredRecord } from "@quorate/log";
import type { DurableState, DurableRecord, Entry, MembershipEpoch } from "@quorate/paxos";

/** Number of slots marked faulty when it is unknown which records a disk lost. */
const SLOTS_OPEN = 12;

const bySlot = (one: { readonly slot: number }, other: { readonly slot: number }): number => one.slot - other.slot;

/**
 * Whether `slot` is above all votes on the disk. Most new votes are, and some tests write thousands,
 * so these need no search.
 */
const isAboveAll = ({ accepted }: DurableState, slot: number): boolean => slot > (accepted.at(-1)?.slot ?? 0);

/** Returns the vote for a slot, if the disk has one. */
export function voteFor(durable: DurableState, slot: number): Entry | undefined {
  return isAboveAll(durable, slot) ? undefined : durable.accepted.find((entry) => entry.slot === slot);
}

/** Returns the content of a disk after one more record. */
export function keep(durable: DurableState, record: DurableRecord): DurableState {
  switch (record.kind) {
    case "promised":
      return { ...durable, promised: record.ballot };
    case "accepted": {
      const { slot } = record.entry;
      const { base, accepted } = durable;
      const faulty = durable.faulty.filter((one) => one !== slot);
      if (slot <= base) return { ...durable, faulty };
      if (isAboveAll(durable, slot)) return { ...durable, accepted: [...accepted, record.entry], faulty };
      const others = accepted.filter((entry) => entry.slot !== slot);
      return { ...durable, accepted: [...others, record.entry].sort(bySlot), faulty };
    }
    case "members": {
      const { membership } = record;
      const sets = [...durable.memberships.filter(({ slot }) => slot !== membership.slot), membership].sort(bySlot);
      const first = sets.findLastIndex(({ slot }) => slot <= durable.base);
      return {
        ...durable,
        memberships: sets.slice(Math.max(0, first)),
        chosenTo: Math.max(durable.chosenTo, membership.slot),
      };
    }
    case "chosen":
      return { ...durable, chosenTo: Math.max(durable.chosenTo, record.slot) };
    case "faulty":
      return { ...durable, faulty: record.slots, promisedLost: durable.promisedLost && !("regainedAt" in record) };
    case "heard":
      return { ...durable, heard: record.peers };
    case "lease":
      return { ...durable, leaseMsMax: record.leaseMsMax, oldestLeaseMembershipSlot: record.membershipSlot };
  }
}

/** Returns the content of a disk with a snapshot of `slot`, whose log is trimmed below it. */
export function trimmed(durable: DurableState, slot: number, membership: MembershipEpoch): DurableState {
  return {
    ...durable,
    base: slot,
    memberships: [membership, ...durable.memberships.filter((set) => set.slot > slot)],
    accepted: durable.accepted.filter((entry) => entry.slot > slot),
    chosenTo: Math.max(durable.chosenTo, slot),
    faulty: durable.faulty.filter((one) => one > slot),
  };
}

/**
 * Returns the content of a disk whose replica has left its group, when every slot up to `slot` was
 * known to be chosen.
 */
export function afterLeaving(durable: DurableState, slot: number, membership: MembershipEpoch): DurableState {
  return { ...recovered(durable), base: slot, memberships: [membership], accepted: [], chosenTo: slot };
}

/**
 * Returns the content of a disk whose newest record of `slot` is unreadable. `older`: an older
 * record of that slot that is still readable. `allAbove`: it is unknown which records were lost, so
 * the slots from `slot` on are marked faulty too.
 */
export function damaged(durable: DurableState, slot: number, older: Entry | null, allAbove: boolean): DurableState {
  const accepted = durable.accepted.filter((one) => one.slot !== slot);
  if (older !== null) accepted.push(older);
  const slots = allAbove ? Array.from({ length: SLOTS_OPEN }, (_, ahead) => slot + ahead) : [slot];
  const faulty = [...new Set([...durable.faulty, ...slots])].sort((one, other) => one - other);
  return { ...durable, accepted: accepted.sort(bySlot), faulty };
}

/** Returns the content of a disk that has lost its promise, and its votes above the chosen slots. */
export function withoutPromise(durable: DurableState): DurableState {
  const { accepted, chosenTo } = durable;
  const slotLast = Math.max(chosenTo, accepted.at(-1)?.slot ?? 0) + SLOTS_OPEN;
  const lost = Array.from({ length: slotLast - chosenTo }, (_, index) => chosenTo + 1 + index);
  return {
    ...durable,
    promised: 0,
    promisedLost: true,
    accepted: accepted.filter(({ slot }) => slot <= chosenTo),
    faulty: [...durable.faulty.filter((slot) => slot <= chosenTo), ...lost],
  };
}

/**
 * Returns what recovery reads from a disk. Like the real one, it takes every vote and every floor as
 * a promise.
 */
export function recovered(durable: DurableState): DurableState {
  const { promised, accepted, memberships } = durable;
  const others = [...accepted.map(({ ballot }) => ballot), ...memberships.map(({ floor }) => floor)];
  return { ...durable, promised: Math.max(promised, ...others) };
}

/** Returns the records that a log with this content has. */
export function recordsOf(durable: DurableState, hasLeft: boolean): StoredRecord[] {
  const { base, promised, accepted, faulty, leaseMsMax, oldestLeaseMembershipSlot } = durable;
  const [first, ...changes] = durable.memberships;
  return [
    { kind: "trim", base, membership: first!, hasLeft },
    ...changes.map((membership) => ({ kind: "members", membership }) as const),
    { kind: "promised", ballot: promised },
    { kind: "lease", leaseMsMax, membershipSlot: oldestLeaseMembershipSlot },
    ...accepted.map((entry) => ({ kind: "accepted", entry }) as const),
    ...(faulty.length === 0 ? [] : [{ kind: "faulty", slots: faulty } as const]),
  ];
}
