import { type Ballot, ElectionTimeout, type Sender } from "@quorate/paxos";
import type { HeardNode } from "../replica/context/heard-nodes.ts";
import type { LeadershipNotice } from "../transport/transport.ts";
import type { HostOptions } from "./host-options.ts";
import type { OwnNotices } from "./own-notices.ts";

/** The longest pause between rare or calm heartbeats. After a second, the link is pinged, and placement takes a node for silent. */
export const RARE_MS = 800;
/** One rare heartbeat may be lost. */
const DISTANT_SLACK_MS = 2 * RARE_MS;

/** Returns the interval of heartbeats while all nodes are calm. An election timeout still spans three of them. */
export function calmHeartbeatMsOf({ heartbeatMs, electionTimeoutMs }: HostOptions["protocol"]): number {
  return Math.floor(Math.min(2 * heartbeatMs, electionTimeoutMs / 3, RARE_MS));
}

/** The state of a process of another node, as its heartbeats have reported it. */
export class HeardProcess implements HeardNode {
  readonly from: Sender;
  clockMs: number = -Infinity;
  heardMs: number;
  isAlive = true;
  /** The part of the present silence that does not count towards the timeout. */
  slackMs = 0;
  /**
   * The other process numbers the changes of its leadership notices. This map includes all changes up to number
   * `version`.
   */
  readonly notices: Map<number, LeadershipNotice> = new Map();
  version = 0;
  /** Number of the last change of this process's own leadership notices that the other process has received. */
  knownVersion = 0;
  /** Whether the other process has confirmed a heartbeat of this one. */
  hasConfirmed = false;
  /** Whether this node shares no group with the other one, and so tolerates rare heartbeats. */
  isDistant = false;
  /** `NodeHeartbeat.allowsRare` of the last heartbeat from the other process. */
  allowsRare = false;
  /** `NodeHeartbeat.isCalm` of the last heartbeat from the other process. */
  isCalm = false;
  /** When a heartbeat last came so late that one may have been lost. */
  lateMs: number = -Infinity;
  /** When the last heartbeat was sent to it, if that allowed rare ones; otherwise -Infinity. */
  allowedRareMs: number = -Infinity;
  /** The previous process of the same node. Late messages from it must be ignored. */
  readonly previousLife: number;
  readonly #ownNotices: OwnNotices;
  readonly #timeout: ElectionTimeout;
  readonly #heartbeatMs: number;
  /** By how much the heartbeats of a calm process may be further apart. */
  readonly #calmSlackMs: number;
  #timeoutMs: number;

  constructor(
    from: Sender,
    previousLife: number,
    nowMs: number,
    ownNotices: OwnNotices,
    protocol: HostOptions["protocol"],
  ) {
    const { electionTimeoutMs, heartbeatMs } = protocol;
    this.from = from;
    this.previousLife = previousLife;
    this.heardMs = nowMs;
    this.#ownNotices = ownNotices;
    this.#timeout = new ElectionTimeout(electionTimeoutMs, heartbeatMs);
    this.#timeoutMs = electionTimeoutMs;
    this.#heartbeatMs = heartbeatMs;
    this.#calmSlackMs = Math.max(0, calmHeartbeatMsOf(protocol) - heartbeatMs);
  }

  get silentMsMax(): number {
    return this.slackMs + this.#timeoutMs;
  }

  /** For a process that is no longer distant, the timeout begins now, because it must first learn of the change. */
  setDistant(isDistant: boolean, nowMs: number): void {
    if (isDistant === this.isDistant) return;
    this.isDistant = isDistant;
    this.slackMs = isDistant ? DISTANT_SLACK_MS : Math.min(this.slackMs, nowMs - this.heardMs);
  }

  confirmedBallot(group: number): Ballot {
    return this.#ownNotices.confirmedBallot(group, this.knownVersion);
  }

  /** Records that a heartbeat has arrived. Returns whether the process was not alive before. */
  hear(nowMs: number): boolean {
    const wasAlive = this.isAlive;
    const silentMs = nowMs - this.heardMs - this.slackMs - (this.isCalm ? this.#calmSlackMs : 0);
    this.#timeout.recordSilence(silentMs, nowMs);
    if (silentMs >= 2 * this.#heartbeatMs) this.lateMs = nowMs;
    this.slackMs = this.isDistant ? DISTANT_SLACK_MS : 0;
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
    if (stalledMs > this.#timeoutMs) {
      this.#timeout.recordSilence(stalledMs, nowMs);
      this.heardMs = nowMs;
    }
    this.#timeoutMs = this.#timeout.timeoutAt(nowMs);
    this.isAlive = nowMs < this.heardMs + this.silentMsMax;
    return !this.isAlive;
  }
}
