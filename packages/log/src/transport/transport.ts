import type { SupportedMachine } from "@quorate/machine";
import type { Ballot, Message, Sender } from "@quorate/paxos";
import type { Shortage } from "../shortage.ts";
import type { FaultMessage } from "./fault-messages.ts";
import type { ReviewMessage } from "./review-messages.ts";

/**
 * One chunk of a snapshot, for a peer or a client. A chunk without bytes only offers the snapshot
 * to a peer.
 */
export interface SnapshotChunk {
  readonly kind: "snapshot-chunk";
  /** The last slot that the snapshot covers. */
  readonly slot: number;
  readonly position: number;
  /** The size of the whole snapshot. */
  readonly bytesTotal: number;
  /** CRC-32C of `bytes`. */
  readonly checksum: number;
  readonly bytes: Uint8Array;
}

/**
 * Requests the snapshot of `slot` from byte `position` on. The sender of this message already has
 * all bytes before `position`.
 *
 * If `position` is the size of the snapshot, all bytes have arrived, but they are damaged. The
 * receiver of this message must then check its own file.
 */
export interface SnapshotWanted {
  readonly kind: "snapshot-wanted";
  readonly slot: number;
  readonly position: number;
}

/**
 * The digest (a checksum) of all results up to `slot`. Peers compare it with theirs to detect
 * diverged replicas (`DIVERGED`).
 */
export interface DigestReport {
  readonly kind: "digest";
  readonly slot: number;
  readonly digest: number;
  readonly revision: number;
}

/**
 * An initial member of a cluster. A member is identified by its node id together with its
 * incarnation, the number of its disk (rule 14).
 */
export interface FormedMember {
  readonly node: number;
  readonly incarnation: number;
}

/**
 * How far the sender is in forming the cluster. A node that does not belong to a cluster yet sends
 * this message to all initial nodes repeatedly. A node that already belongs to one sends it only as
 * a reply. The content is durable on the sender's disk before it is sent.
 */
export interface Forming {
  readonly kind: "forming";
  /** The name of the cluster. Messages of other clusters are ignored and counted. */
  readonly cluster: string;
  /**
   * - `new`: the sender has an incarnation, but has agreed to no set of members.
   * - `agreed`: the sender has agreed to `members`, and will never agree to another set.
   * - `formed`: every one of `members` has agreed to exactly this set.
   */
  readonly state: "new" | "agreed" | "formed";
  readonly incarnation: number;
  /** The members that the sender has agreed to, in ascending order of nodes; empty while `new`. */
  readonly members: readonly FormedMember[];
}

/**
 * Notifies the receiver that its disk is an old copy, for example one that was restored from a
 * backup (rule 14).
 *
 * Each node numbers the writes of its disk, and names the last number in each message. A message
 * from this disk once named a higher number than the disk had when the receiver's process started.
 *
 * The sender ignores the consensus messages of this process, and replies with this one. The
 * receiver stops permanently, and its folder never votes again.
 */
export interface OldCopy {
  readonly kind: "old-copy";
  /** The incarnation of the receiver's disk. */
  readonly incarnation: number;
  /**
   * Identifies the process that started from the old copy. If the receiver is another process by
   * now, it ignores this message.
   */
  readonly life: number;
  /** The number of the last write of the receiver's disk that the sender has heard of. */
  readonly unit: number;
}

/**
 * The address at which a node listens. Only the node itself raises `version`, when its address
 * changes. So the record with the highest version is the newest.
 */
export interface NodeAddress {
  readonly node: number;
  readonly version: number;
  /** `ws://host:port` or `wss://host:port`. */
  readonly endpoint: string;
}

/** Identifies a timeline: the history of a cluster since one failover. */
export interface TimelineName {
  /** Each failover raises it; 0 before the first one. */
  readonly number: number;
  /** Tells two failovers with the same number apart. */
  readonly id: number;
  /** False while the replicas pause for the failover. */
  readonly isOpen: boolean;
}

/**
 * Describes a process to its peers. It is the first message on each new link, and is sent again
 * when its content changes. Receivers ignore fields that they do not know, so later releases can
 * announce more.
 */
export interface Announcement {
  readonly kind: "announcement";
  /** The state machines of all groups, by name. */
  readonly machines: readonly SupportedMachine[];
  /**
   * Limits that each node sets for itself, by name. The leader must respect the lowest value of all
   * members.
   */
  readonly limits: Readonly<Record<string, number>>;
  /**
   * Settings that affect the result of commands, by name. Replicas with different values diverge.
   */
  readonly settings: Readonly<Record<string, number>>;
  /** Every address that the node knows, including its own. */
  readonly addresses: readonly NodeAddress[];
  /** Absent while the node has ample disk space. */
  readonly disk?: Shortage;
  /** Set if the log has no space even for commands that free some. A disk that is full may exhaust its log at any level. */
  readonly logExhausted?: true;
  /** Absent unless the node has no memory for more state. Peers learn no level beyond `full`. */
  readonly memory?: Shortage;
  /** Absent before the first failover. */
  readonly timeline?: TimelineName;
  /** Which superseded nodes may rejoin `timeline` (standby rule 66). Absent until the catalog has recorded the failover. */
  readonly invitation?: {
    readonly nodes: readonly number[];
    /** The timelines that their folders may have. */
    readonly kept: readonly { readonly number: number; readonly id: number }[];
  };
  /** See `Timelines.clusterId`. Absent while the node belongs to no cluster. */
  readonly clusterId?: number;
  /** See `HostOptions.nodeJs`. */
  readonly nodeJs?: string;
  /** The interval of this node's heartbeats while all nodes are calm. Absent while it waits for an invitation. */
  readonly calmHeartbeatMs?: number;
}

/** A node's statement that it leads a group and accepts commands (that it is the _open_ leader). */
export interface LeadershipNotice {
  readonly group: number;
  /** The ballot in which the node leads; 0 if it no longer leads this group. */
  readonly ballot: Ballot;
  /**
   * The last slot that the node had applied when it became the open leader. It proposed the entries
   * of all later slots itself.
   */
  readonly openedTo: number;
  /** Log time minus the node's monotonic clock, in milliseconds. It is constant in one ballot. */
  readonly logOffsetMs: number;
  /**
   * The slot of the membership change that put the present members in force; 0 for the initial
   * members. A node that does not know this change does not rely on the leadership notice (rule 27).
   */
  readonly membersSlot: number;
}

/**
 * Every node sends this to every other node, even if no group is busy: every `heartbeatMs` milliseconds, or half as
 * often while all nodes are calm.
 *
 * The heartbeat also says which groups the sender leads (its leadership notices). Each process numbers the
 * changes of its notices: 1, 2, 3, and so on. It repeats a change until the receiver has confirmed
 * it. So lost, repeated and reordered heartbeats do no harm.
 */
export interface NodeHeartbeat {
  readonly kind: "node-heartbeat";
  /** The sender's monotonic clock, in milliseconds. */
  readonly clockMs: number;
  /**
   * Number of the last change of leadership notices that the receiver has confirmed. `claims` contains the
   * notices whose last change has a number above `base`, up to `version`.
   */
  readonly base: number;
  readonly version: number;
  /** Leadership notices. The field has its name from the wire protocol. */
  readonly claims: readonly LeadershipNotice[];
  /**
   * Identifies a process of the receiving node by its `life`: the one whose heartbeat the sender
   * received last. 0 if the sender has received none.
   */
  readonly heardLife: number;
  /**
   * Confirms the leadership notices of the process `heardLife`: the sender has received their changes up to
   * this number.
   */
  readonly heardVersion: number;
  /** Set if the sender needs the receiver's heartbeats only rarely (rule 27). */
  readonly allowsRare?: boolean;
  /**
   * Set if the sender needs heartbeats only every `Announcement.calmHeartbeatMs`, and may send its own at that
   * interval (rule 27). It needs `allowsRare` to be present.
   */
  readonly isCalm?: boolean;
}

/**
 * The log time that a group has reached since its last batch. `revision` and `batchMs` identify the
 * state after that batch: `reachedMs` is valid for this state only.
 */
export interface IdleTime {
  readonly group: number;
  readonly revision: number;
  readonly batchMs: number;
  readonly reachedMs: number;
}

/** Tells a new process of a peer how far the log time of idle groups has come (rule 8). */
export interface IdleTimesReport {
  readonly kind: "idle-times";
  readonly times: readonly IdleTime[];
}

/**
 * A message of a relayed connection. By such a connection, one node passes requests to another
 * node, with the same protocol that clients use. The host transports these messages, but does not
 * read them.
 *
 * Each end gives the connection a random number that no other connection has, neither in this
 * process nor in a later one. So a late message never reaches another connection.
 */
export interface Relay {
  readonly kind: "relay";
  /** The number that the receiver gave the connection; 0 if this message opens the connection. */
  readonly to: number;
  /** The number that the sender gave the connection. */
  readonly from: number;
  /**
   * The messages of each direction are numbered 1, 2, 3, … The last one has the number 0, and ends
   * the connection.
   */
  readonly number: number;
  /** A message of the client protocol. In the last message: why the connection ended, as text. */
  readonly bytes: Uint8Array;
}

/** The messages between hosts: those of the consensus engine and the host's own. */
export type PeerMessage =
  | Message
  | SnapshotChunk
  | SnapshotWanted
  | DigestReport
  | Forming
  | OldCopy
  | Announcement
  | NodeHeartbeat
  | IdleTimesReport
  | Relay
  | ReviewMessage
  | FaultMessage;

/**
 * Sends messages to other nodes. There is one link to each peer, shared by all groups.
 *
 * The network may lose, repeat, reorder and delay messages. No method blocks or throws. Callbacks
 * never run in the turn of the call that caused them.
 */
export interface Transport {
  /**
   * Promises that the transport uses no bytes of a sent message after `endTurn`, and that each byte string of a received
   * message belongs to the receiver alone. Only then does the node free the memory of entries.
   *
   * @hidden
   */
  readonly copiesBytes?: boolean;
  /**
   * Sends `announcement` to all peers, and from now on as the first message of each new link.
   *
   * While a link lasts, an announcement is never lost, unlike other messages. A peer receives it
   * before anything that this process sends afterwards, and no older one after it.
   */
  announce(sender: Sender, announcement: Announcement): void;
  /**
   * Queues a message for all nodes in `to` until `endTurn`. The message is encoded only once. It is
   * lost for nodes without a link.
   */
  send(group: number, sender: Sender, to: readonly number[], message: PeerMessage): void;
  /** Sends all queued messages, as one frame to each peer. */
  endTurn(): void;
  /** Bytes that wait to be sent to `node`. */
  queuedBytes(node: number): number;
  /** Returns a sentence for each node that was refused recently, because it has announced another `clusterId`. */
  describeOtherClusters?(): readonly string[];
  /** Calls `advanced` whenever more bytes arrive of a frame that takes long. All other messages of `node` wait behind it. */
  onSlowFrame?(advanced: (node: number) => void): void;
  /**
   * Starts the transport.
   *
   * @param refused - called with the id of a node if the link to it was lost, and it then refused a
   * new connection. This normally means that its process has ended (rule 22).
   */
  open(receive: (from: Sender, group: number, message: PeerMessage) => void, refused: (node: number) => void): void;
  close(): void;
}
