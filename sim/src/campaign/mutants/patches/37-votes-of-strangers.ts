import type { Mutant } from "../mutant.ts";
import { MEMBERSHIP_CHANGES } from "../../faults/fault-effects.ts";

export const votesOfStrangers: readonly Mutant[] = [
  {
    id: "37a",
    what: "Votes of non-voters are counted.",
    patches: [
      {
        file: "packages/paxos/src/quorum/quorum.ts",
        anchor: "  const { voters, quorum: rule } = members;",
        replacement: "  const { quorum: rule } = members;\n  const voters = [...members.voters, ...members.nonVoters];",
      },
      {
        file: "packages/paxos/src/quorum/quorum.ts",
        anchor: "majority(voters.length)",
        replacement: "majority(members.voters.length)",
      },
    ],
    expects: ["G4", "B4"],
    revealedBy: MEMBERSHIP_CHANGES,
  },
  {
    id: "37b",
    what: "Votes of a removed node are counted.",
    patches: [
      {
        file: "packages/paxos/src/learner/learner.ts",
        anchor: "    this.quorum = quorumOf(this.membership.members);",
        replacement: `    const fresh = quorumOf(this.membership.members);
    const gone = (this.quorum ?? fresh).voters.filter(({ node }) => !fresh.voters.some((voter) => voter.node === node));
    const all = quorumOf({ ...this.membership.members, voters: [...fresh.voters, ...gone] });
    const { isPrepareQuorum, isAcceptQuorum } = fresh;
    this.quorum = { ...all, isPrepareQuorum, isAcceptQuorum };`,
      },
    ],
    expects: ["G4", "B4"],
    revealedBy: MEMBERSHIP_CHANGES,
  },
];
