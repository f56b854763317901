import { type Member, type Members, MAJORITY } from "./members.ts";
import { sameMembers } from "./members-codec.ts";
import { plainMember } from "../standby/standby-replicas.ts";

/** The next step of a membership change. */
export type PlanStep =
  | { readonly kind: "done" }
  /** Propose this membership now. */
  | { readonly kind: "propose"; readonly members: Members }
  /** Wait until these non-voters are ready to vote. */
  | { readonly kind: "wait"; readonly nodes: readonly Member[] };

/**
 * Returns the next safe step from the membership `current` to `target`. New nodes first join as
 * non-voters. Once the future voters are ready, a single entry changes the membership to `target`.
 *
 * Each step is safe by itself (rules 10 to 13, on membership changes). Usually, new nodes catch up
 * with the log before they become voters, because a voter that lags cannot vote for new entries yet. With
 * such voters, the group might be unable to choose any.
 *
 * @param areReady - whether these non-voters may become voters now. There is at least one of them.
 */
export function nextStep(
  current: Members,
  target: Members,
  areReady: (newVoters: readonly Member[]) => boolean,
): PlanStep {
  if (sameMembers(current, target)) return { kind: "done" };
  const currentMembers = [...current.voters, ...current.nonVoters];
  const targetMembers = [...target.voters, ...target.nonVoters];
  const missingMembers = targetMembers.filter((member) => !currentMembers.some((known) => sameIdentity(known, member)));
  if (missingMembers.length > 0) {
    const joiningNodes = new Set(missingMembers.map((member) => member.node));
    const remainingVoters = current.voters.filter((member) => !joiningNodes.has(member.node));
    const remainingNonVoters = current.nonVoters.filter((member) => !joiningNodes.has(member.node));
    const nonVoters = [...remainingNonVoters, ...missingMembers.map(plainMember)].sort(byNode);
    const hasFewerVoters = remainingVoters.length !== current.voters.length;
    return {
      kind: "propose",
      members: {
        ...current,
        voters: remainingVoters,
        nonVoters,
        quorum: hasFewerVoters && current.quorum.kind === "flexible" ? MAJORITY : current.quorum,
      },
    };
  }
  const newVoters = target.voters.filter((member) => !current.voters.some((voter) => sameIdentity(voter, member)));
  const mayPropose = newVoters.length === 0 || areReady(newVoters);
  return mayPropose ? { kind: "propose", members: target } : { kind: "wait", nodes: newVoters };
}

/** Whether both are the same node with the same disk. */
export function sameIdentity(one: Member, other: Member): boolean {
  return one.node === other.node && one.incarnation === other.incarnation;
}

function byNode(one: Member, other: Member): number {
  return one.node - other.node;
}
