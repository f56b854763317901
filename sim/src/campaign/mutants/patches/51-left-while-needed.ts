import { MEMBERSHIP_CHANGES } from "../../faults/fault-effects.ts";
import type { Mutant } from "../mutant.ts";

export const leftWhileNeeded: readonly Mutant[] = [
  {
    id: "51a",
    what: "A replica deletes its data although it is still a non-voting member of its group.",
    patches: [
      {
        file: "packages/paxos/src/membership/leaving.ts",
        anchor: 'if (!this.isMember) core.events.push({ kind: "removed"',
        replacement: 'core.events.push({ kind: "removed"',
      },
      {
        file: "packages/log/src/host/groups.ts",
        anchor: 'replica.failure !== null || replica.state().role !== "removed"',
        replacement: "replica.failure !== null",
      },
    ],
    expects: ["G9"],
    revealedBy: MEMBERSHIP_CHANGES,
  },
  {
    id: "51b",
    what: "A removed replica deletes its data before the remaining members know the change.",
    patches: [
      {
        file: "packages/paxos/src/membership/leaving.ts",
        anchor: "if (core.learner.quorum.isAcceptQuorum(this.informedVoters)) {",
        replacement: "if (this.informedVoters >= 0) {",
      },
    ],
    expects: ["G11", "C3", "K1"],
    revealedBy: MEMBERSHIP_CHANGES,
  },
];
