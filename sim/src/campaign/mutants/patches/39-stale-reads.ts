import type { Mutant } from "../mutant.ts";

const engine = "packages/paxos/src/create-engine.ts";

export const staleReads: readonly Mutant[] = [
  {
    id: "39a",
    what: "A leader answers reads without checking that it still leads.",
    patches: [
      {
        file: engine,
        anchor: "else if (leadership?.isOpen) leadership.read(token, 0, core.config.life, mayUseLease);",
        replacement: "else if (leadership?.isOpen) core.reads.queueAnswer(token, core.learner.chosenTo, Infinity);",
      },
    ],
    expects: ["H6", "H2", "J1"],
    revealedBy: "contention",
  },
  {
    id: "39b",
    what: "A new leader decides which slot a read must reflect before anything is chosen in its own ballot.",
    patches: [
      {
        file: engine,
        anchor: "else if (leadership?.isOpen) leadership.read(token, 0, core.config.life, mayUseLease);",
        replacement: "else if (leadership?.leads) leadership.read(token, 0, core.config.life, mayUseLease);",
      },
      {
        file: engine,
        anchor: "if (leadership?.isOpen && core.reads.count < core.config.limits.readsMax)",
        replacement: "if (leadership?.leads && core.reads.count < core.config.limits.readsMax)",
      },
    ],
    expects: ["H3", "H2", "J1"],
    revealedBy: "contention",
  },
  {
    id: "39c",
    what: "A read is confirmed by a heartbeat round that had begun before the read arrived.",
    patches: [
      {
        file: "packages/paxos/src/leader/heartbeat-rounds.ts",
        anchor: "const confirmedRound = this.highestReachedByQuorum((peer) => peer.answeredRound, this.round);",
        replacement:
          "const confirmedRound = this.highestReachedByQuorum((peer) => peer.answeredRound + 1, this.round);",
      },
    ],
    expects: ["H6", "H2", "J1"],
    revealedBy: "contention",
  },
  {
    id: "39d",
    what: "A read is answered before the replica has applied the slot that it must reflect.",
    patches: [
      {
        file: "packages/log/src/replica/requests/reads.ts",
        anchor: "if (round.bound > appliedTo) {",
        replacement: "if (round.bound > appliedTo + 1_000_000) {",
      },
    ],
    expects: ["H7", "H2", "J1"],
    revealedBy: "contention",
  },
];
