import type { Member, Members } from "../membership/members.ts";
import { flexible } from "./flexible.ts";
import { majority } from "./majority.ts";
import type { PhaseQuorums } from "./is-quorum.ts";
import { zones } from "./zones.ts";

/**
 * Maximum number of voters in a group. A set of voters is stored as the bits of one signed 32-bit
 * number, whose sign bit is not used.
 */
export const VOTERS_MAX = 31;

/**
 * The voters of one membership, and which sets of them are quorums. Every prepare quorum has a
 * voter in common with every accept quorum. A set of voters is a number in which each bit stands
 * for one voter.
 */
export interface Quorum extends PhaseQuorums {
  readonly voters: readonly Member[];
  /**
   * Returns the bit that stands for a voter. Returns 0 if `node` is not a voter, or if another disk
   * of `node` is the voter (rule 14).
   */
  bit(node: number, incarnation: number): number;
}

/** Returns the quorums of a membership, which must be valid according to `checkMembers`. */
export function quorumOf(members: Members): Quorum {
  const { voters, quorum: rule } = members;
  const quorums =
    rule.kind === "majority"
      ? majority(voters.length)
      : rule.kind === "flexible"
        ? flexible(rule.prepare, rule.accept)
        : zones(voters.map((voter) => voter.zone));
  return {
    voters,
    bit(node, incarnation) {
      for (let i = 0; i < voters.length; i++) {
        const voter = voters[i]!;
        if (voter.node === node) return voter.incarnation === incarnation ? 1 << i : 0;
      }
      return 0;
    },
    isPrepareQuorum: quorums.isPrepareQuorum,
    isAcceptQuorum: quorums.isAcceptQuorum,
    countSpares: quorums.countSpares,
  };
}
