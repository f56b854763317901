import { WITHOUT_DURABLE_PROMISE_ASSERTION } from "../assertions.ts";
import type { Mutant } from "../mutant.ts";
import { RESTARTS } from "../../faults/fault-effects.ts";

export const promiseForgotten: readonly Mutant[] = [
  {
    id: "3",
    what: "After a restart, a node remembers the ballot of its last vote, but not that it has promised a higher one.",
    patches: [
      WITHOUT_DURABLE_PROMISE_ASSERTION,
      {
        file: "packages/paxos/src/acceptor/acceptor.ts",
        anchor: "this.promised = Math.max(durable.promised, ",
        replacement: "this.promised = Math.max(0, ...durable.accepted.map(({ ballot }) => ballot), ",
      },
    ],
    expects: ["A1", "A3", "C1"],
    revealedBy: RESTARTS,
  },
];
