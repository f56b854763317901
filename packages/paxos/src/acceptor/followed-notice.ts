import type { Ballot } from "../ballot.ts";
import type { Core } from "../core.ts";
import type { NodeReport } from "../node-report.ts";

/**
 * The leadership notice of the leader that this node follows. While the leader's process is alive and repeats
 * the notice, it need not send heartbeats for this group (rule 27).
 *
 * This node relies on a notice only after it has received an `accept` or a heartbeat in the same
 * ballot from the same process. So the leader has brought it up to date before.
 */
export class FollowedNotice {
  /** The ballot and the process of the last `accept` or heartbeat that this node has received. */
  private ballot: Ballot = 0;
  private life = -1;
  /** Whether the last report about that process contained the notice for `ballot`. */
  private hasNotice = false;
  private isAlive = false;
  private readonly core: Core;

  constructor(core: Core) {
    this.core = core;
  }

  /**
   * Records an `accept` or a heartbeat of the leader of `ballot`. `life` identifies its process.
   */
  follow(ballot: Ballot, life: number): void {
    if (ballot === this.ballot && life === this.life) return;
    this.ballot = ballot;
    this.life = life;
    this.hasNotice = false;
  }

  /**
   * Handles a report about the leader's node. Returns `ended` if the leadership that this node
   * follows is over: its process has withdrawn the notice, or has been replaced by a new process. A
   * ballot has only one life (rule 3), so the same leadership never continues.
   */
  hear({ life, isAlive, claimedBallot }: NodeReport): "ended" | "heard" {
    const hadNotice = this.hasNotice;
    this.hasNotice = claimedBallot !== 0 && claimedBallot === this.ballot && life === this.life;
    this.isAlive = isAlive;
    return hadNotice && !this.hasNotice ? "ended" : "heard";
  }

  /**
   * Whether the notice counts like a heartbeat of the leader. It does not count if this node has
   * promised a higher ballot.
   */
  get isValid(): boolean {
    return this.hasNotice && this.ballot >= this.core.acceptor.promised;
  }

  /**
   * Whether this node needs no election timer, because the host reports when the leader falls
   * silent.
   */
  get isReliable(): boolean {
    return this.isAlive && this.isValid;
  }
}
