import type { Mutant } from "../mutant.ts";

export const holeLeftOpen: readonly Mutant[] = [
  {
    id: "19",
    what: "A new leader proposes nothing in a slot for which no promise reported a vote, and waits forever.",
    originalBug:
      "a gap in the log: in Quorate, the votes of a ballot have no gaps, so only the slot after the last reported vote can be empty",
    patches: [
      {
        file: "packages/paxos/src/leader/leadership.ts",
        anchor: 'if (reportedEntry === null) this.proposeAt("noop", NO_BYTES);',
        replacement: "if (reportedEntry === null) return;",
      },
      {
        file: "packages/paxos/src/leader/leadership.ts",
        anchor: "if (accepts.openSlot === 0 && accepts.nextSlot > prepare.highestReportedSlot && this.mayPropose()) {",
        replacement:
          "if (accepts.openSlot === 0 && accepts.nextSlot > prepare.highestReportedSlot && accepts.startSlot === 1 && this.mayPropose()) {",
      },
    ],
    expects: ["K1"],
    revealedBy: "contention",
  },
];
