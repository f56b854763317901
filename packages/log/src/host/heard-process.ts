import { type Ballot, ElectionTimeout, type Sender } from "@quorate/paxos";
import type { HeardNode } from "../replica/heard-nodes.ts";
import type { LeaderClaim } from "../transport/transport.ts";
import type { HostOptions } from "./host-options.ts";
import type { OwnClaims } from "./own-claims.ts";

/** The state of a process of another node, as its heartbeats have reported it. */
export class HeardProcess implements HeardNode {
  readonly from: Sender;
  clockMs: number = -Infinity;
  heardMs: number;
  isAlive = true;
  silentMsMax: number;
  /**
   * The other process numbers the changes of its claims. This map includes all changes up to number
   * `version`.
   */
  readonly claims: Map<number, LeaderClaim> = new Map();
  version = 0;
  /** Number of the last change of this process's own claims that the other process has received. */
  knownVersion = 0;
  /** Whether the other process has confirmed a heartbeat of this one. */
  hasConfirmed = false;
  /** The previous process of the same node. Late messages from it must be ignored. */
  readonly previousLife: number;
  readonly #ownClaims: OwnClaims;
  readonly #timeout: ElectionTimeout;

  constructor(
    from: Sender,
    previousLife: number,
    nowMs: number,
    ownClaims: OwnClaims,
    { electionTimeoutMs, heartbeatMs }: HostOptions["protocol"],
  ) {
    this.from = from;
    this.previousLife = previousLife;
    this.heardMs = nowMs;
    this.#ownClaims = ownClaims;
    this.#timeout = new ElectionTimeout(electionTimeoutMs, heartbeatMs);
    this.silentMsMax = electionTimeoutMs;
  }

  confirmedBallot(group: number): Ballot {
    return this.#ownClaims.confirmedBallot(group, this.knownVersion);
  }

  /** Records that a heartbeat has arrived. Returns whether the process was not alive before. */
  hear(nowMs: number): boolean {
    const wasAlive = this.isAlive;
    this.#timeout.recordSilence(nowMs - this.heardMs, nowMs);
    this.heardMs = nowMs;
    this.isAlive = true;
    return !wasAlive;
  }

  /**
   * Updates `isAlive`. Returns whether the process has fallen silent since the last call.
   *
   * If the event loop of this node was stalled, heartbeats may wait to be read. So the silence is
   * measured from the end of the stall.
   *
   * @param stalledMs - for how long this node could not handle any input before this call.
   */
  checkSilence(nowMs: number, stalledMs: number): boolean {
    if (!this.isAlive) return false;
    if (stalledMs > this.silentMsMax) {
      this.#timeout.recordSilence(stalledMs, nowMs);
      this.heardMs = nowMs;
    }
    this.silentMsMax = this.#timeout.timeoutAt(nowMs);
    this.isAlive = nowMs - this.heardMs < this.silentMsMax;
    return !this.isAlive;
  }
}
