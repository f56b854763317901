import type { Mutant } from "../mutant.ts";

export const leaderAlone: readonly Mutant[] = [
  {
    id: "17",
    what: "A leader that reaches no quorum treats everything on its own disk as chosen, and answers its clients.",
    originalBug:
      "a deposed leader that replies after appending: in Quorate, only applying an entry creates a reply, and only chosen entries are applied",
    patches: [
      {
        file: "packages/paxos/src/leader/leadership.ts",
        anchor: "!quorum.isAcceptQuorum(votedBy)",
        replacement: "this.heartbeatRounds.isQuorumResponding() && !quorum.isAcceptQuorum(votedBy)",
      },
    ],
    expects: ["C2", "J1"],
    revealedBy: "contention",
  },
];
