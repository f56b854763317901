import type { Mutant } from "../mutant.ts";

const common = { scenario: "standby", revealedBy: "contention" } as const;

export const standbyBugs: readonly Mutant[] = [
  {
    ...common,
    id: "150",
    what: "A synchronous leader chooses slots without its standby.",
    patches: [
      {
        file: "packages/paxos/src/leader/leadership.ts",
        anchor: "this.standby.acceptedTo(accepts) < slot",
        replacement: "this.standby.acceptedTo(accepts) < -slot",
      },
    ],
    expects: ["Y1"],
  },
  {
    ...common,
    id: "151",
    what: "A synchronous leader confirms reads without its standby.",
    patches: [
      {
        file: "packages/paxos/src/leader/heartbeat-rounds.ts",
        anchor: "Math.min(best, this.standby.reached(reachedBy, ownValue))",
        replacement: "best",
      },
    ],
    expects: ["Y1"],
  },
  {
    ...common,
    id: "152",
    what: "A leader falls back without asking the arbiter.",
    patches: [
      {
        file: "packages/cluster/src/standby/mark-keeper.ts",
        anchor: "this.permit?.isForced === true",
        replacement: "this.permit?.isForced !== false",
      },
    ],
    expects: ["Y1"],
  },
  {
    ...common,
    id: "153",
    what: "A failover ignores the marks.",
    patches: [
      {
        file: "packages/cluster/src/standby/judge.ts",
        anchor: "if (mark?.isInSync !== true) return",
        replacement: "if (mark === undefined) return",
      },
    ],
    expects: ["Y1"],
  },
  {
    ...common,
    id: "154",
    what: "A failover does not raise the revision.",
    patches: [
      {
        file: "packages/machine/src/timeline.ts",
        anchor: "Math.max(revision, lastRevision + REVISION_JUMP)",
        replacement: "lastRevision + 1 + 0 * (revision + REVISION_JUMP)",
      },
    ],
    expects: ["Y4"],
  },
  {
    ...common,
    id: "155",
    what: "Sessions survive a failover that has lost writes.",
    patches: [
      {
        file: "packages/machine/src/compose.ts",
        anchor: "if (!isLossy) return;",
        replacement: "if (!isLossy || revision > 0) return;",
      },
    ],
    expects: ["Y5"],
  },
  {
    ...common,
    id: "156",
    what: "The standby takes over without the lock at the arbiter.",
    patches: [
      {
        file: "packages/cluster/src/standby/failover-watch.ts",
        anchor: "arbiter.tryLock(otherSite)",
        replacement: "arbiter.tryLock(`${otherSite}-2`)",
      },
    ],
    expects: ["Y7"],
  },
  {
    ...common,
    id: "157",
    what: "A fall-back never ends.",
    patches: [
      {
        file: "packages/paxos/src/standby/standby-wait.ts",
        anchor: "isOpen && this.hasCaughtUp()",
        replacement: "!isOpen && this.hasCaughtUp()",
      },
    ],
    expects: ["Y6"],
  },
];
