import type { Mutant } from "../mutant.ts";

export const messagesCounted: readonly Mutant[] = [
  {
    id: "12",
    what: "A leader counts messages instead of nodes, so two `accepted` messages of one voter count as two votes.",
    patches: [
      {
        file: "packages/paxos/src/leader/leadership.ts",
        anchor: "    if (cappedAcceptedTo > peer.acceptedTo) peer.acceptedTo = cappedAcceptedTo;\n",
        replacement: `    if (cappedAcceptedTo === peer.acceptedTo) {
      const { config, learner, peers } = this.core;
      const another = learner.quorum.voters
        .map((voter) => peers.findOrCreate(voter.node, voter.incarnation))
        .find((one) => one.node !== config.self && one.acceptedTo < cappedAcceptedTo);
      if (another !== undefined) another.acceptedTo = cappedAcceptedTo;
    }
    if (cappedAcceptedTo > peer.acceptedTo) peer.acceptedTo = cappedAcceptedTo;\n`,
      },
    ],
    expects: ["B4", "C2"],
    revealedBy: "contention",
  },
];
