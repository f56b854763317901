import type { Mutant } from "../mutant.ts";
import { MEMBERSHIP_CHANGES } from "../../faults/fault-effects.ts";

const memberChange = "packages/paxos/src/membership/member-change.ts";
const file = "packages/paxos/src/leader/leadership.ts";

export const changeTooSoon: readonly Mutant[] = [
  {
    id: "36a",
    what: "A second membership change is proposed before the first one is chosen.",
    patches: [
      {
        file: memberChange,
        anchor: "    if (refusal !== null) return refusal;\n",
        replacement: "",
      },
      {
        file,
        anchor: "if (!this.isOpen || this.accepts!.changeSlot !== 0 || !core.isVoter) return;",
        replacement: "if (!this.isOpen || !core.isVoter) return;",
      },
      {
        file,
        anchor:
          "if (members === null || core.learner.chosenTo !== this.accepts!.nextSlot - 1 || !this.mayProposeNew()) return;",
        replacement: "if (members === null || !memberChange.fresh) return;\n    memberChange.fresh = false;",
      },
      {
        file: memberChange,
        anchor: "    this.target = target;\n    this.isStepReady = false;",
        replacement: "    this.target = target;\n    this.fresh = true;\n    this.isStepReady = false;",
      },
      {
        file: memberChange,
        anchor: "  target: Members | null = null;",
        replacement: "  target: Members | null = null;\n  fresh = true;",
      },
    ],
    expects: ["G3", "G2"],
    revealedBy: MEMBERSHIP_CHANGES,
  },
  {
    id: "36b",
    what: "A leader changes the members before anything is chosen in its own ballot.",
    patches: [
      {
        file,
        anchor: "const refusal = this.memberChange.request(target, this.isOpen, ",
        replacement: "const refusal = this.memberChange.request(target, this.accepts !== null, ",
      },
      {
        file,
        anchor: "if (!this.isOpen || this.accepts!.changeSlot !== 0 || !core.isVoter) return;",
        replacement: "if (this.accepts!.changeSlot !== 0 || !core.isVoter) return;",
      },
      {
        file,
        anchor: "core.learner.chosenTo !== this.accepts!.nextSlot - 1 || !this.mayProposeNew()",
        replacement: "!this.mayProposeNew()",
      },
    ],
    expects: ["G3", "G2"],
    revealedBy: MEMBERSHIP_CHANGES,
  },
];
