import type { Mutant } from "../mutant.ts";

export const promiseBeforeSync: readonly Mutant[] = [
  {
    id: "1",
    what: "A node sends a promise before that promise is on its disk.",
    patches: [
      {
        file: "packages/paxos/src/acceptor/follower.ts",
        anchor: "core.sendWhenDurable([peer.node], acceptor.createPromisePage(",
        replacement: "core.send([peer.node], acceptor.createPromisePage(",
      },
    ],
    expects: ["A2", "C1"],
    revealedBy: "contention",
  },
];
