import type { Entry, MembershipEpoch } from "@quorate/paxos";

/**
 * The chosen memberships that this node knows, in ascending order of slots. Each has a floor: the
 * ballot in which it was counted as chosen. The memberships are needed for `learn` messages (rule
 * 12) and for the headers of snapshots.
 */
export class MembershipHistory {
  #memberships: MembershipEpoch[];

  /** @param initial - in ascending order of slots, not empty. */
  constructor(initial: readonly MembershipEpoch[]) {
    this.#memberships = [...initial];
  }

  /** Adds a membership that is known to be chosen. Adding it again has no effect. */
  add(membership: MembershipEpoch): void {
    const last = this.#memberships.at(-1);
    if (last === undefined || membership.slot > last.slot) this.#memberships.push(membership);
  }

  /** The membership in force right after `slot`. */
  membershipAt(slot: number): MembershipEpoch {
    for (let index = this.#memberships.length - 1; index >= 0; index--) {
      const membership = this.#memberships[index]!;
      if (membership.slot <= slot) return membership;
    }
    throw new Error(`the membership in force after slot ${slot} is not known here`);
  }

  /**
   * Returns the floor of each membership change in `entries`, in order; `null` if this node no
   * longer knows one of them.
   */
  floorsOf(entries: readonly Entry[]): readonly number[] | null {
    const floors: number[] = [];
    for (const entry of entries) {
      if (entry.kind !== "members") continue;
      const membership = this.#memberships.find((each) => each.slot === entry.slot);
      if (membership === undefined) return null;
      floors.push(membership.floor);
    }
    return floors;
  }
}
