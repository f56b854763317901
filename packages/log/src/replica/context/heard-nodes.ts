import type { Ballot, NodeReport, Sender } from "@quorate/paxos";
import type { LeadershipNotice } from "../../transport/transport.ts";
import type { LogClock } from "./log-clock.ts";

/** The state of the newest process of another node, as its heartbeats have reported it. */
export interface HeardNode {
  readonly from: Sender;
  /** The monotonic clock of that process in its newest heartbeat, in milliseconds. */
  readonly clockMs: number;
  /** See `NodeReport` for these four fields. */
  readonly heardMs: number;
  readonly isAlive: boolean;
  readonly silentMsMax: number;
  readonly slackMs: number;
  /** The leadership notices of that process, by group. */
  readonly notices: ReadonlyMap<number, LeadershipNotice>;
  /**
   * Returns the ballot in which this node leads `group`, if the other process has confirmed that it
   * knows this leadership notice; otherwise 0.
   */
  confirmedBallot(group: number): Ballot;
}

/**
 * The state of all other nodes, as their heartbeats have reported it. All groups of the host use
 * it.
 */
export interface HeardNodes {
  /** Grows with each change. */
  readonly version: number;
  /** For how many milliseconds before the present turn this process could not handle any input. */
  readonly stalledMs: number;
  all(): Iterable<HeardNode>;
}

const NO_REPORTS: readonly NodeReport[] = [];

/** Converts the state of the other nodes to reports for one replica. */
export class NodeReports {
  readonly #group: number;
  readonly #heardNodes: HeardNodes;
  readonly #logClock: LogClock;
  /** The version of `#heardNodes` that the replica knows. */
  #version = -1;

  constructor(group: number, heardNodes: HeardNodes, logClock: LogClock) {
    this.#group = group;
    this.#heardNodes = heardNodes;
    this.#logClock = logClock;
  }

  /**
   * Returns the reports for the engine; none if nothing has changed since the last call. Also
   * stores the log time that the leader of the group has reached.
   */
  take(): readonly NodeReport[] {
    if (this.#version === this.#heardNodes.version) return NO_REPORTS;
    this.#version = this.#heardNodes.version;
    const reports: NodeReport[] = [];
    for (const heardNode of this.#heardNodes.all()) {
      const { from, clockMs, heardMs, isAlive, silentMsMax, slackMs, notices } = heardNode;
      const notice = notices.get(this.#group);
      if (notice !== undefined) this.#logClock.hear(from, notice, clockMs);
      reports.push({
        node: from.node,
        incarnation: from.incarnation,
        life: from.life,
        heardMs,
        isAlive,
        silentMsMax,
        slackMs,
        claimedBallot: notice?.ballot ?? 0,
        membersSlot: notice?.membersSlot ?? 0,
        confirmedBallot: heardNode.confirmedBallot(this.#group),
      });
    }
    return reports;
  }
}
