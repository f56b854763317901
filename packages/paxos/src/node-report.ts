import type { Ballot } from "./ballot.ts";

/**
 * The state of a process of another node, as the host knows it from heartbeats.
 *
 * Each node sends every other node one heartbeat for all groups. It replaces the heartbeats of idle
 * groups (rule 27).
 */
export interface NodeReport {
  readonly node: number;
  /** Identifies the node's disk (see `Sender.incarnation`). */
  readonly incarnation: number;
  /** Identifies the newest process of that node (see `Sender.life`). */
  readonly life: number;
  /**
   * When the last heartbeat of the process arrived, in milliseconds on the clock of `Engine.tick`.
   */
  readonly heardMs: number;
  /** Whether a heartbeat has arrived within the last `silentMsMax` milliseconds. */
  readonly isAlive: boolean;
  /** How long the process may be silent before the host no longer considers it alive. */
  readonly silentMsMax: number;
  /** The part of `silentMsMax` that is no delay, because the process sends heartbeats only rarely. The default is 0. */
  readonly slackMs?: number;
  /**
   * The ballot of the process's leadership notice for this group; 0 if it is not the open leader.
   */
  readonly claimedBallot: Ballot;
  /** The slot of the membership that the process uses as leader of this group. */
  readonly membersSlot: number;
  /**
   * The last ballot for which the process has confirmed that it knows this node's own leadership
   * notice for this group; 0 if there is none.
   */
  readonly confirmedBallot: Ballot;
}
