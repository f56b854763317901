import { WITHOUT_CHOSEN_MEMBERSHIP_ASSERTION, WITHOUT_UNDECIDED_CHANGE_ASSERTION } from "../assertions.ts";
import type { Mutant } from "../mutant.ts";
import { MEMBERSHIP_CHANGES } from "../../faults/fault-effects.ts";

const file = "packages/paxos/src/leader/leadership.ts";

export const setInForceTooSoon: readonly Mutant[] = [
  {
    id: "35a",
    what: "A leader uses a new membership as soon as it proposes it. The other nodes wait until it is chosen.",
    patches: [
      WITHOUT_CHOSEN_MEMBERSHIP_ASSERTION,
      {
        file,
        anchor: '    this.proposeAt("members", encodeMembers(members));',
        replacement: `    this.proposeAt("members", encodeMembers(members));
    core.learner.adoptMembership({ members, slot: this.accepts!.nextSlot - 1, floor: this.ballot });`,
      },
    ],
    expects: ["G1", "G2", "C1"],
    revealedBy: MEMBERSHIP_CHANGES,
  },
  {
    id: "35b",
    what: "A leader proposes batches in the slots after a membership change before that change is chosen.",
    patches: [
      WITHOUT_UNDECIDED_CHANGE_ASSERTION,
      {
        file,
        anchor: "if (accepts.changeSlot !== 0 || !this.prepareRequests.learnReportedSlots()) return false;",
        replacement: "if (!this.prepareRequests.learnReportedSlots()) return false;",
      },
      {
        file,
        anchor: "      accepts.changeSlot !== 0 ||\n      this.memberChange.isStepReady ||",
        replacement: "      this.memberChange.isStepReady ||",
      },
    ],
    expects: ["G2", "G3"],
    revealedBy: MEMBERSHIP_CHANGES,
  },
  {
    id: "35c",
    what: "After a membership change, a leader continues without promises from the new members.",
    patches: [
      {
        file,
        anchor: "    this.hasPromises = false;\n    this.prepareRequests.askMissing();",
        replacement: "    this.prepareRequests.askMissing();",
      },
    ],
    expects: ["B3", "G2", "C1"],
    revealedBy: MEMBERSHIP_CHANGES,
  },
];
