import type { Mutant } from "../mutant.ts";
import { RESTARTS, TRANSFERS } from "../../faults/fault-effects.ts";

const rounds = "packages/paxos/src/leader/heartbeat-rounds.ts";
const engine = "packages/paxos/src/create-engine.ts";

export const leaseTooLong: readonly Mutant[] = [
  {
    id: "40a",
    what: "The time of a lease begins when an answer arrives, not when the heartbeat was sent.",
    patches: [
      {
        file: rounds,
        anchor: "const sentMs = this.sentMsByRound.get(message.round);",
        replacement: "const sentMs = this.sentMsByRound.has(message.round) ? this.core.nowMs : undefined;",
      },
    ],
    expects: ["H5", "H1", "H2"],
    revealedBy: "contention",
  },
  {
    id: "40b",
    what: "A leader uses the whole length of a lease, and ignores clock drift.",
    patches: [
      {
        file: "packages/paxos/src/reads/lease.ts",
        anchor: "return (leaseMs * (1 - drift)) / (1 + drift) - CLOCK_PAUSE_MS_MAX;",
        replacement: "return leaseMs + drift * 0;",
      },
    ],
    expects: ["H5", "H1", "H2"],
    revealedBy: "contention",
  },
  {
    id: "40c",
    what: "After a restart, a node has forgotten that it granted a lease.",
    patches: [
      {
        file: "packages/paxos/src/reads/lease.ts",
        anchor: "this.untilMs = longestMs > 0 ? startedMs + longestMs : -Infinity;",
        replacement: "this.untilMs = -Infinity;",
      },
      {
        file: engine,
        anchor: "      if (this.earlierLeaseMs > 0) core.grants.untilMs = nowMs + this.earlierLeaseMs;\n",
        replacement: "",
      },
    ],
    expects: ["H4", "H1", "H2"],
    revealedBy: RESTARTS,
  },
  {
    id: "40d",
    what: "A leader checks its lease with an old clock reading, and not again when the reply leaves.",
    patches: [
      {
        file: "packages/log/src/replica/group-replica.ts",
        anchor: "    this.#engine.tick(nowMs, ",
        replacement: "    this.#parts.reads.requestReadIndexes(this.#engine, nowMs);\n    this.#engine.tick(nowMs, ",
      },
      {
        file: "packages/log/src/replica/requests/reads.ts",
        anchor: "} else if (round.validUntilMs === Infinity || this.#context.isLeaseValid(round.validUntilMs)) {",
        replacement: "} else if (round.validUntilMs > 0) {",
      },
    ],
    expects: ["H7", "H3", "H2"],
    revealedBy: "contention",
  },
  {
    id: "40e",
    what: "After a transfer of leadership, the old leader still answers reads until its lease ends.",
    originalBug:
      "a lease that survives a transfer: in Quorate, a leader stops leading before it releases its lease, so nobody could use it",
    patches: [
      {
        file: engine,
        anchor: "    this.leadership = null;\n    core.campaignBallot = 0;",
        replacement: `    this.leaseLeftMs = why === "handed over" ? leadership.leaseLeftMs() : -Infinity;
    this.leadership = null;
    core.campaignBallot = 0;`,
      },
      {
        file: engine,
        anchor: "  private started = false;",
        replacement: "  private started = false;\n  private leaseLeftMs = -Infinity;",
      },
      {
        file: engine,
        anchor: "else if (leadership?.isOpen) leadership.read(token, 0, core.config.life, mayUseLease);",
        replacement: `else if (mayUseLease && core.nowMs < this.leaseLeftMs) core.reads.queueAnswer(token, core.learner.chosenTo, this.leaseLeftMs);
    else if (leadership?.isOpen) leadership.read(token, 0, core.config.life, mayUseLease);`,
      },
      {
        file: "packages/paxos/src/leader/leadership.ts",
        anchor: "  suspended(): void {",
        replacement: `  leaseLeftMs(): number {
    return this.isOpen ? this.heartbeatRounds.leaseUntilMs() : -Infinity;
  }

  suspended(): void {`,
      },
      {
        file: "packages/paxos/src/leader/leadership.ts",
        anchor: "    this.heartbeatRounds.giveUpLease();\n",
        replacement: "",
      },
    ],
    expects: ["H1", "H2"],
    revealedBy: TRANSFERS,
  },
];
