import type { Mutant } from "../mutant.ts";

const LEADERSHIP = "packages/paxos/src/leader/leadership.ts";

export const openOnAnotherState: readonly Mutant[] = [
  {
    id: "46",
    what: "A leader continues to lead after a snapshot has replaced its state, but still computes log time from its old state.",
    patches: [
      {
        file: "packages/paxos/src/create-engine.ts",
        anchor: "if (this.leadership?.isOpen && slot > core.learner.appliedTo)",
        replacement: "if (this.leadership?.isOpen && slot < 0)",
      },
      {
        file: "packages/paxos/src/leader/accept-phase.ts",
        anchor: "    if (this.openSlot <= chosenTo) this.openSlot = 0;\n",
        replacement: "",
      },
      {
        file: LEADERSHIP,
        anchor: '    must(!this.isOpen, "an open leader learns no slot from another node");\n',
        replacement: "",
      },
      {
        file: LEADERSHIP,
        anchor:
          '    must(accepts.ackFrom <= accepts.openSlot, "a leader opens when its own ballot has chosen something (rule 8)");\n',
        replacement: "",
      },
      {
        file: LEADERSHIP,
        anchor: '    must(hasCountedVotes || !this.isOpen, "an open leader counts every membership change itself");\n',
        replacement: "    if (!hasCountedVotes) this.isOpen = false;\n",
      },
      {
        file: LEADERSHIP,
        anchor:
          '    must(accepts.ackFrom <= accepts.openSlot, "an open leader counted every slot since its opening itself (rule 8)");\n',
        replacement: "",
      },
    ],
    expects: ["E5", "O2", "I1"],
    revealedBy: ["leader-outrun"],
  },
];
