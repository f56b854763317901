import type { QuorateError } from "@quorate/base";
import type { MemoryUse } from "../memory-meter.ts";

/** Something that happened on a node and that an operator may want to know about. */
export type NodeEvent =
  /** The node serves clients. `startMs`: how long the start took. */
  | { readonly kind: "started"; readonly endpoint: string; readonly data: string; readonly startMs: number }
  /**
   * The node found places in its data folder that it cannot read. It repairs them from the other
   * nodes.
   */
  | { readonly kind: "damage-found"; readonly places: number; readonly first: string }
  /**
   * The record of the ballot that this node promised may be missing from its disk. So the node no
   * longer votes, and must be replaced.
   */
  | { readonly kind: "vote-lost" }
  /** The node runs, but is not a member of the cluster: it waits to be added, or was removed. */
  | { readonly kind: "not-a-member"; readonly endpoint: string }
  /**
   * The node does not serve yet, for the reason `what`. Emitted again only if the reason changes.
   * `isBlocked`: it waits for other nodes or for the system, and does not get on by itself.
   */
  | { readonly kind: "waiting"; readonly what: string; readonly isBlocked?: boolean }
  /** A different node leads than before. `previous`: the last known leader; 0 if there was none. */
  | { readonly kind: "leader-changed"; readonly leader: number; readonly previous: number; readonly why: string }
  /**
   * No leader is known, so no write succeeds. The node checks this once a second. `leader-changed`
   * or `leader-returned` follows once a leader is known.
   */
  | { readonly kind: "leader-missing"; readonly previous: number; readonly why: string }
  /** After `leader-missing`, the same node leads as before. */
  | { readonly kind: "leader-returned"; readonly leader: number }
  | { readonly kind: "peer-connected"; readonly peer: number; readonly endpoint: string }
  | { readonly kind: "peer-lost"; readonly peer: number; readonly endpoint: string; readonly why: string }
  /** Attempts to connect to `peer` have failed for 5 s. `what` has its address and the last error. Emitted once for each error of an outage. */
  | { readonly kind: "peer-unreachable"; readonly peer: number; readonly what: string }
  /** The host name of `peer` does not resolve. Emitted again only after it has resolved in between. */
  | { readonly kind: "peer-unresolved"; readonly peer: number; readonly endpoint: string; readonly why: string }
  /** A write to the log has taken `ms` milliseconds, and may not have ended yet. */
  | { readonly kind: "disk-slow"; readonly ms: number }
  /** The disk has no space for the log, so the node refuses writes. */
  | { readonly kind: "disk-full" }
  | { readonly kind: "disk-has-space" }
  /** The node uses 60 % of a limit of its memory. */
  | ({ readonly kind: "memory-low" } & MemoryUse)
  /** It uses 75 %, so groups that have no quorum without it refuse writes that need memory. */
  | ({ readonly kind: "memory-full" } & MemoryUse)
  | ({ readonly kind: "memory-ok" } & MemoryUse)
  /** A key of a keyed machine is too large to read, or keys are older than this release supports. */
  | { readonly kind: "keys-need-attention"; readonly machine: string; readonly what: string }
  /** The state up to `slot` was written to disk. */
  | { readonly kind: "checkpoint"; readonly slot: number; readonly ms: number }
  /** This node sent the whole state to `peer`, which was too far behind to get single entries. */
  | { readonly kind: "snapshot-sent"; readonly peer: number; readonly slot: number; readonly bytes: number }
  | { readonly kind: "snapshot-received"; readonly slot: number }
  | { readonly kind: "members-changed"; readonly voters: readonly number[]; readonly nonVoters: readonly number[] }
  /**
   * This node refused requests or connections. `reason`: an error code, or the name of a counter
   * such as `refused-origin`. `count`: how many it refused for this reason since the last event
   * with the same reason. There is at most one event in 10 s for each reason.
   */
  | { readonly kind: "refused"; readonly reason: string; readonly count: number }
  /**
   * The certificate of this node or of its authority expires within 14 days, or has expired. After
   * that, other nodes and clients refuse new connections to this node. `at`: the time of expiry in
   * ISO format. Repeated once a day.
   */
  | { readonly kind: "certificate-expires"; readonly at: string }
  /** On the port for etcd's clients, one side has refused the other's certificate. There is at most one event in 10 s. */
  | { readonly kind: "certificate-refused"; readonly what: string }
  /**
   * This node and another one were started with different settings. For instance, one of them lacks
   * a state machine or has lower limits. `what` says what to change.
   */
  | { readonly kind: "nodes-differ"; readonly what: string }
  /** At its start, the process has fewer threads, files or bytes of memory than a node can use. */
  | { readonly kind: "few-resources"; readonly what: string }
  /** An effect was not delivered, and is kept. There is at most one event in 10 s. */
  | { readonly kind: "effect-failed"; readonly what: string }
  /** Disk space is short, so old revisions were dropped. There is at most one event in 10 minutes for each history. */
  | { readonly kind: "history-shortened"; readonly what: string }
  /** Disk space is short, and the command that drops old revisions has failed. The node tries again. */
  | { readonly kind: "history-not-shortened"; readonly what: string }
  /** A replay could change a result unnoticed: Node.js has another version, or the file `applied` or `acknowledged` is unusable. */
  | { readonly kind: "replay-unchecked"; readonly what: string }
  /** The wall clock of a node differs from the majority, or no majority agrees. */
  | { readonly kind: "clock-wrong"; readonly what: string }
  /** A deployed room has written to `console`. */
  | { readonly kind: "room-log"; readonly what: string }
  /** The deploy in force was bundled by 0.8.0 or earlier, and has code that a new deploy would fail. */
  | { readonly kind: "room-warning"; readonly what: string }
  /** A function of a deployed room needs so much time or memory that its calls run one at a time. */
  | { readonly kind: "method-slow"; readonly what: string }
  /** A state machine holds the event loop for long. At most one event a minute for each machine and kind of work. */
  | { readonly kind: "machine-slow"; readonly what: string }
  /** Calls of deployed rooms wait long for their runner. The text names the method and the room that use most of its time. */
  | { readonly kind: "runner-busy"; readonly what: string }
  /** The node is much slower than its peers, or cannot run the application, so it leaves leading to them. */
  | { readonly kind: "avoids-leading"; readonly what: string }
  /** A process that runs deployed code was stopped, has died, or cannot load it. */
  | { readonly kind: "runner-lost"; readonly what: string }
  /** A group has evicted sessions, because their unreleased results exceeded a limit. */
  | { readonly kind: "sessions-evicted"; readonly what: string }
  /** The date of a group is ahead of the clocks, and stands still. */
  | { readonly kind: "date-stopped"; readonly what: string }
  /** The arbiter does not store whether the standby is in sync, so this site cannot continue alone. */
  | { readonly kind: "marks-not-stored"; readonly what: string }
  /** An automatic failover is not possible: the arbiter does not answer, or writes may be lost. */
  | { readonly kind: "failover-impossible"; readonly what: string }
  /** This node takes part in a failover. */
  | { readonly kind: "failover-begun"; readonly what: string }
  /** After a failover, this node sets its old data aside, has deleted it, or must retry a step of its return. */
  | { readonly kind: "rejoin"; readonly what: string }
  /** A version of a state machine came into force. */
  | { readonly kind: "version-activated"; readonly machine: string; readonly version: number }
  /** An error that the node survives, as `onError` gets it. */
  | { readonly kind: "error"; readonly error: QuorateError }
  /** The node can no longer serve, or could not start. */
  | { readonly kind: "failed"; readonly error: QuorateError }
  /** The node was told to stop. */
  | { readonly kind: "stopping" }
  | { readonly kind: "stopped" };
