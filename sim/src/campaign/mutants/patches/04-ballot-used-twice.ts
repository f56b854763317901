import { WITHOUT_CAMPAIGN_BALLOT_ASSERTION, WITHOUT_PROMISED_BALLOT_ASSERTION } from "../assertions.ts";
import type { Mutant } from "../mutant.ts";

export const ballotUsedTwice: readonly Mutant[] = [
  {
    id: "4a",
    what: "A candidate campaigns again in its own old ballot instead of a higher one.",
    patches: [
      WITHOUT_CAMPAIGN_BALLOT_ASSERTION,
      {
        file: "packages/paxos/src/ballot.ts",
        anchor: "  const sameCounter = ballotOf(counterOf(above), node);",
        replacement:
          "  if (nodeOf(above) === node) return above;\n  const sameCounter = ballotOf(counterOf(above), node);",
      },
      {
        file: "packages/paxos/src/create-engine.ts",
        anchor: "!core.isVoter || ballot <= core.acceptor.promised) return;",
        replacement: "!core.isVoter || ballot < core.acceptor.promised) return;",
      },
      {
        file: "packages/paxos/src/election/election.ts",
        anchor: "ballot <= core.acceptor.promised) return false;",
        replacement: "ballot < core.acceptor.promised) return false;",
      },
    ],
    expects: ["B1", "B2", "A4", "C1"],
    revealedBy: "contention",
  },
  {
    id: "4b",
    what: "A node compares only the counters of ballots, so it promises the ballots of two candidates with one counter.",
    patches: [
      WITHOUT_PROMISED_BALLOT_ASSERTION,
      WITHOUT_CAMPAIGN_BALLOT_ASSERTION,
      {
        file: "packages/paxos/src/acceptor/acceptor.ts",
        anchor: "if (ballot <= this.promised) return false;",
        replacement: "if (ballot === this.promised || ballot < this.promised - (this.promised % 1024)) return false;",
      },
      {
        file: "packages/paxos/src/acceptor/follower.ts",
        anchor: 'if (ballot < acceptor.promised)\n      return core.send([peer.node], { kind: "reject"',
        replacement:
          'if (ballot < acceptor.promised - (acceptor.promised % 1024))\n      return core.send([peer.node], { kind: "reject"',
      },
      {
        file: "packages/paxos/src/acceptor/follower.ts",
        anchor: "else if (ballot < acceptor.promised)",
        replacement: "else if (ballot < acceptor.promised - (acceptor.promised % 1024))",
      },
    ],
    expects: ["A1", "A3", "C1"],
    revealedBy: "contention",
  },
];
