import type { Salvaged } from "@quorate/log";
import { type Composite, encodeBatch } from "@quorate/machine";
import { FIRST_ORDER_STATE, type MembershipEpoch } from "@quorate/paxos";

/** The slot of the only entry in the log of a new group. It adds the machines to the log. */
const FIRST_SLOT = 1;

/**
 * Returns the state of a new keyed group without keys. It replaces a group whose data is lost,
 * because the catalog cannot create a group again.
 *
 * @param composite - the machines of the group, in their initial state. They are changed.
 */
export function createEmptyGroup(
  group: number,
  composite: Composite,
  membership: MembershipEpoch,
): Pick<Salvaged, "composite" | "chosenTo" | "head"> {
  const activations = composite.machines
    .filter(({ name }) => !composite.onlyIfPresent.includes(name))
    .map(({ name, versionMax }) => composite.activation(name, versionMax));
  composite.step(encodeBatch(0, [], activations), () => undefined);
  const { revision, digest } = composite;
  const { members, floor } = membership;
  return {
    composite,
    chosenTo: FIRST_SLOT,
    head: {
      group,
      slot: FIRST_SLOT,
      membership: { members, floor, slot: 0 },
      orderState: FIRST_ORDER_STATE,
      revision,
      digest,
    },
  };
}
