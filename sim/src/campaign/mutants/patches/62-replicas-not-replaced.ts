import { MEMBERSHIP_CHANGES } from "../../faults/fault-effects.ts";
import type { Mutant } from "../mutant.ts";

export const replicasNotReplaced: readonly Mutant[] = [
  {
    id: "62a",
    what: "The placement controllers do not move replicas away from a node that is leaving.",
    patches: [
      {
        file: "packages/placement/src/rules/leaving.ts",
        anchor: "({ isLeaving }) => isLeaving,",
        replacement: '({ isLeaving, health }) => isLeaving && health === "lost",',
      },
    ],
    expects: ["P5"],
    revealedBy: MEMBERSHIP_CHANGES,
  },
  {
    id: "62b",
    what: "The placement controllers do not replace lost replicas.",
    patches: [
      {
        file: "packages/placement/src/rules/repair.ts",
        anchor: '({ health }) => health === "lost",',
        replacement: '({ health, isLeaving }) => isLeaving && health === "lost",',
      },
    ],
    expects: ["P5"],
    // In every run with faults, some nodes may stay off after healing.
    revealedBy: "contention",
  },
  {
    id: "62c",
    what: "A node that opens a group on the last message that it gets from the group keeps the replica forever.",
    patches: [
      {
        file: "packages/paxos/src/membership/leaving.ts",
        anchor: "acceptor.promised > 0 || config.isPresumedMember === true;",
        replacement: "acceptor.promised > 0;",
      },
    ],
    expects: ["P7"],
    // Any new replica may miss all messages until it is removed again, for example after a crash.
    revealedBy: "contention",
  },
];
