import type { Mutant } from "../mutant.ts";
import { RESTARTS } from "../../faults/fault-effects.ts";

export const chosenMoves: readonly Mutant[] = [
  {
    id: "18a",
    what: "A heartbeat can lower the slot up to which a node knows that everything is chosen.",
    patches: [
      {
        file: "packages/paxos/src/acceptor/follower.ts",
        anchor:
          "    this.learnAcknowledged(peer.node, message.ballot, message.ackFrom, message.ackTo);\n    if (message.chosenTo >",
        replacement: `    if (message.chosenTo < core.learner.chosenTo) core.learner.chosenTo = message.chosenTo;
    this.learnAcknowledged(peer.node, message.ballot, message.ackFrom, message.ackTo);\n    if (message.chosenTo >`,
      },
    ],
    expects: ["D4"],
    revealedBy: "contention",
  },
  {
    id: "18b",
    what: "After a restart, a node treats every vote on its disk as chosen.",
    patches: [
      {
        file: "packages/paxos/src/learner/catch-up.ts",
        anchor: "this.recoveredTo = recoveredTo;",
        replacement: "this.recoveredTo = Math.max(recoveredTo, core.votes.lastSlot);",
      },
    ],
    expects: ["C2", "D4"],
    revealedBy: RESTARTS,
  },
];
