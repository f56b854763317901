import type { Salvaged, SnapshotHead } from "@quorate/log";
import { beginWithoutRows, type Composite } from "@quorate/machine";
import { FIRST_ORDER_STATE, type MembershipEpoch } from "@quorate/paxos";

/** The slot of the only entry in the log of a new group. It adds the machines to the log. */
const FIRST_SLOT = 1;

/**
 * Returns the state of a new keyed group without keys. It replaces a group whose data is lost,
 * because the catalog cannot create a group again.
 *
 * @param blank - the machines of the group before its first batch.
 */
export function createEmptyGroup(
  group: number,
  blank: Composite,
  membership: MembershipEpoch,
): Pick<Salvaged, "composite" | "chosenTo" | "head"> {
  const composite = beginWithoutRows(blank, 0, []);
  return { composite, chosenTo: FIRST_SLOT, head: emptyHead(group, membership, composite) };
}

/** Returns the head of a snapshot that replaces a group whose data is lost. */
export function emptyHead(
  group: number,
  { members, floor }: MembershipEpoch,
  { revision, digest }: Pick<SnapshotHead, "revision" | "digest">,
): SnapshotHead {
  const membership = { members, floor, slot: 0 };
  return { group, slot: FIRST_SLOT, membership, orderState: FIRST_ORDER_STATE, revision, digest };
}
