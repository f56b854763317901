import type { Mutant } from "../mutant.ts";

export const operatorsMistakes: readonly Mutant[] = [
  {
    id: "47",
    what: "A leader agrees to a membership change although no quorum of the new members answers.",
    patches: [
      {
        file: "packages/paxos/src/membership/member-change.ts",
        anchor:
          "    if (quorum.isAcceptQuorum(respondingVoters) && quorum.isPrepareQuorum(respondingVoters)) return null;\n",
        replacement: "    if (respondingVoters >= 0) return null;\n",
      },
    ],
    expects: ["G8"],
    revealedBy: ["members-mistake", "members-remove", "members-replace", "members-many", "members-crash"],
  },
];
