import { type Conversion, expectBytes, expectInt, expectTuple } from "@quorate/base";
import { decodeMembers, encodeMembers, type Members, type MembershipEpoch } from "@quorate/paxos";
import { NO_MEMBERSHIP } from "../view.ts";

/** Converts the members of a group. They are encoded as in the log. */
export const membersField: Conversion<Members> = {
  encode: encodeMembers,
  decode: (value) => {
    const members = decodeMembers(expectBytes(value));
    if (members === null) throw new TypeError("expected the members of a group");
    return members;
  },
};

/** Converts a membership, or `NO_MEMBERSHIP`. */
export const membershipField: Conversion<MembershipEpoch> = {
  encode: (epoch) =>
    epoch.members.voters.length === 0 ? null : [encodeMembers(epoch.members), epoch.slot, epoch.floor],
  decode: (value) => {
    if (value === null) return NO_MEMBERSHIP;
    const [members, slot, floor] = expectTuple(value, 3);
    return {
      members: membersField.decode(members),
      slot: expectInt(slot, 0, Number.MAX_SAFE_INTEGER),
      floor: expectInt(floor, 0, Number.MAX_SAFE_INTEGER),
    };
  },
};
