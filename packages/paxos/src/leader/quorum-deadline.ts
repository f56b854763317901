import type { Core } from "../core.ts";

/** Decides when a candidate or leader resigns because no quorum responds (rule 21). */
export class QuorumDeadline {
  deadlineMs: number;
  /** When a quorum last responded; before the first response, when the campaign began. */
  private quorumHeardMs: number;
  private readonly core: Core;

  /** @param patienceMs - how long to wait for the promises of a quorum, in milliseconds. */
  constructor(core: Core, patienceMs: number) {
    this.core = core;
    this.deadlineMs = core.nowMs + patienceMs;
    this.quorumHeardMs = core.nowMs;
  }

  get hasPassed(): boolean {
    return this.core.nowMs >= this.deadlineMs;
  }

  /**
   * Records that a quorum has responded: it has promised this node's ballot, or has answered
   * heartbeats.
   *
   * The next response may take as long as this one. With a fixed timeout, a leader on a slow network
   * would resign right after its election.
   */
  onQuorumResponse(): void {
    const { core } = this;
    core.electionTimeout.recordSilence(core.nowMs - this.quorumHeardMs, core.nowMs);
    this.restart();
  }

  /** Starts to wait anew, because no response was needed until now. */
  restart(): void {
    const { core } = this;
    this.quorumHeardMs = core.nowMs;
    this.deadlineMs = core.nowMs + core.currentElectionTimeoutMs;
  }

  /**
   * Postpones the deadline after this process was stalled. A higher ballot or the replies of a
   * quorum may still wait to be read.
   */
  onStall(): void {
    const { core } = this;
    this.deadlineMs = Math.max(this.deadlineMs, core.nowMs + core.currentElectionTimeoutMs);
  }
}
