import type { Ballot } from "../ballot.ts";
import type { Core } from "../core.ts";
import type { PreparePhase } from "./prepare-phase.ts";

/**
 * Sends the `prepare` messages of one ballot. Also requests chosen entries that this node lacks.
 * Repeats each request until the reply arrives.
 */
export class PrepareRequests {
  private readonly core: Core;
  private readonly ballot: Ballot;
  private readonly prepare: PreparePhase;
  private askAgainMs: number;
  private learnAgainMs = -Infinity;

  constructor(core: Core, ballot: Ballot, prepare: PreparePhase) {
    this.core = core;
    this.ballot = ballot;
    this.prepare = prepare;
    this.askAgainMs = core.nowMs + core.config.heartbeatMs;
  }

  /** Requests the promises of all voters, once this node's own promise is durable. */
  start(): void {
    const { config } = this.core;
    this.ask([config.self, ...this.core.otherVoters()], this.core.learner.chosenTo + 1);
  }

  /**
   * Requests the entries that this node lacks, up to the last slot that a promise reported as
   * chosen. Returns true if this node lacks none of them. If the result is false, this node must
   * not propose anything yet (rule 6).
   */
  learnReportedSlots(): boolean {
    const { core, prepare } = this;
    if (core.learner.chosenTo >= prepare.chosenTo) return true;
    if (core.nowMs >= this.learnAgainMs) {
      this.learnAgainMs = core.nowMs + core.config.heartbeatMs;
      core.send([prepare.mostInformedNode], { kind: "fetch", slotFrom: core.learner.chosenTo + 1 });
    }
    return false;
  }

  /** Whether it is time to call {@link askMissing} again. */
  get isDue(): boolean {
    return this.core.nowMs >= this.askAgainMs;
  }

  /**
   * Requests the next page from each voter whose promise is incomplete, because a message may have
   * been lost.
   */
  askMissing(): void {
    const { core, prepare } = this;
    this.askAgainMs = core.nowMs + core.config.heartbeatMs;
    for (const { node, incarnation } of core.learner.quorum.voters) {
      if (prepare.isComplete(node, incarnation)) continue;
      const next = prepare.firstSlotOfNextPage(node, incarnation);
      this.askPage(node, next === 0 ? core.learner.chosenTo + 1 : next);
    }
  }

  askPage(node: number, slotFrom: number): void {
    this.ask([node], slotFrom);
  }

  private ask(nodes: readonly number[], slotFrom: number): void {
    const message = { kind: "prepare", ballot: this.ballot, slotFrom, chosenTo: this.core.learner.chosenTo } as const;
    this.core.sendWhenDurable(nodes, message);
  }
}
