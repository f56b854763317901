import type { InnerReason, Outcome, Reason, RefusalFields } from "@quorate/base";
import type { ReadLevel } from "@quorate/machine";

/** A connection to one replica. It sends and receives messages, which are called frames. */
export interface Connection {
  /**
   * Queues a frame. At the end of each turn of the event loop, the connection sends all queued
   * frames together. Does nothing once the connection is closed.
   */
  send(frame: ClientFrame): void;
  /** Number of bytes that wait to be sent. */
  readonly queuedBytes: number;
  /** Closes the connection immediately, without calling `ConnectionEvents.closed`. */
  close(): void;
}

/**
 * Why a connection ended. If `code` is empty, dialling again may help; after `WRONG_CLUSTER` and
 * `DENIED` it is useless.
 */
export interface ConnectionEnd {
  readonly code: "" | "WRONG_CLUSTER" | "DENIED";
  /** Explanation for the message of a `NO_REPLICA` error. */
  readonly why: string;
  /** Whether the dial has warned of this failure, so that the client need not. */
  readonly hasWarned?: boolean;
}

/**
 * Callbacks for the events of a connection. `opened` comes first and at most once, `closed` last
 * and at most once. The connection must not call any of them before `Dial` has returned.
 */
export interface ConnectionEvents {
  opened(hello: ServerHello): void;
  received(frame: ServerFrame): void;
  /** Bytes of a frame have arrived, but not its end. Without this event, a slow reply looks like silence. */
  receiving?(): void;
  closed(end: ConnectionEnd): void;
}

/**
 * Connects to one endpoint. Must return immediately; the events follow in later turns of the event
 * loop. Frames that are sent before `opened` must be queued.
 */
export type Dial = (endpoint: string, events: ConnectionEvents) => Connection;

/** The address at which a node serves clients. */
export interface NodeEndpoint {
  readonly node: number;
  /** `ws://host:port` or `wss://host:port`. */
  readonly endpoint: string;
}

/** The first message of a replica on a new connection. */
export interface ServerHello {
  readonly cluster: string;
  readonly node: number;
  /** Addresses of all nodes that serve clients, as far as the sender knows. */
  readonly endpoints: readonly NodeEndpoint[];
}

/** Which group a request is for, and which nodes may answer it. */
export interface Route {
  /** The group that the request is for. */
  readonly group: number;
  /**
   * If true, a node that cannot answer the request passes it on to the leader. If false, the node
   * refuses the request and names the leader.
   */
  readonly passOn: boolean;
}

/**
 * The route of a request to group 1. The node that receives the request must not pass it on to
 * another node.
 */
export const DIRECT_ROUTE: Route = { group: 1, passOn: false };

/**
 * One command. The log applies each request `number` of a session at most once, so the client can
 * safely send the command again.
 */
export interface CallFrame extends Route {
  readonly kind: "call";
  readonly id: number;
  readonly session: number;
  readonly number: number;
  /**
   * The client has received the results of all requests up to this number. So the log may delete
   * these results.
   */
  readonly releasedTo: number;
  readonly machine: string;
  readonly command: Uint8Array;
  /** Lets the leader hold the `acquire` of a lock, and its reply, back for a moment. */
  readonly isPatient?: boolean;
}

/** One query. It has no request number and changes nothing. */
export interface ReadFrame extends Route {
  readonly kind: "read";
  readonly id: number;
  readonly level: ReadLevel;
  /** For level `session`: the reply must reflect at least this revision. */
  readonly minRevision: number;
  readonly machine: string;
  readonly query: Uint8Array;
}

/** Starts a watch. Events follow under the same id until the watch is cancelled or ends. */
export interface WatchFrame extends Route {
  readonly kind: "watch";
  readonly id: number;
  readonly minRevision: number;
  /** Bytes of events that the replica may send before it must wait for a `more` frame. */
  readonly windowBytes: number;
  readonly machine: string;
  readonly request: Uint8Array;
}

/** Asks the leader to bring the newest versions of all state machines into force. */
export interface ActivateFrame extends Route {
  readonly kind: "activate";
  readonly id: number;
  /**
   * Whether to go ahead without voters that lack the new versions, as long as a quorum supports
   * these versions.
   */
  readonly force: boolean;
}

/**
 * A change of the members or of the leader, requested by an operator. If a member has lost its
 * disk, the action `add` adds it again with its new disk.
 */
export interface MemberChange {
  readonly action: "add" | "remove" | "transfer";
  /** The node to add or to remove, or the node that is to become leader. */
  readonly node: number;
  /**
   * Whether to make the change even if no quorum of the remaining voters answers now. The cluster
   * may then never accept writes again.
   */
  readonly force: boolean;
}

/** Asks the leader to change the members, or to transfer the leadership. */
export interface MembersFrame extends MemberChange, Route {
  readonly kind: "members";
  readonly id: number;
}

/**
 * Asks the node itself, not a state machine. The answer is a `ReplyFrame` whose revision and log
 * time are 0.
 */
export interface NodeRequestFrame {
  readonly kind: "node-request";
  readonly id: number;
  /** What the request is about, such as `map`. The topic defines the bytes of request and answer. */
  readonly topic: string;
  readonly content: Uint8Array;
}

/** Asks for a part of a snapshot, which is an image of the whole state after one slot. */
export interface SnapshotFrame extends Route {
  readonly kind: "snapshot";
  readonly id: number;
  /**
   * Slot of the snapshot to read from. With 0, the replica sends the newest snapshot that reflects
   * at least `minRevision`, and creates one if needed.
   */
  readonly slot: number;
  /** Offset in bytes. The client already has all bytes before it. */
  readonly position: number;
  readonly minRevision: number;
}

/**
 * A frame from a client. The reply to it has the same `id`. An id is 1 or more, and never used
 * twice on one connection.
 */
export type ClientFrame =
  | CallFrame
  | ReadFrame
  | WatchFrame
  | SnapshotFrame
  /** Allows the replica to send this many more bytes of events for the watch `id`. */
  | { readonly kind: "more"; readonly id: number; readonly bytes: number }
  /** Ends the watch `id`, or drops the reply to request `id`. A call may still be applied. */
  | { readonly kind: "cancel"; readonly id: number }
  | { readonly kind: "status"; readonly id: number }
  | ActivateFrame
  | MembersFrame
  | NodeRequestFrame
  | { readonly kind: "ping"; readonly id: number };

/** The reply to a call or a read. */
export interface ReplyFrame {
  readonly kind: "reply";
  readonly id: number;
  readonly revision: number;
  readonly logTimeMs: number;
  readonly bytes: Uint8Array;
}

/** An error. For a watch, it is the last frame. */
export interface ErrorFrame {
  readonly kind: "error";
  readonly id: number;
  /** A `Code`. A newer replica may send codes that this client does not know. */
  readonly code: string;
  /** Becomes `QuorateError.reason`. */
  readonly reason: Reason | null;
  /**
   * Whether the request was applied. The client may send several copies of a request, and this is
   * the outcome of the copy that this frame answers. After `not-applied`, an earlier copy may still
   * be applied.
   */
  readonly outcome: Outcome;
  /**
   * Whether the log has already decided that this error is the result of the request. If so, every
   * copy of the request gets the same error.
   */
  readonly settled: boolean;
  readonly message: string;
  /** The node that the sender believes to be the leader. 0 means unknown. */
  readonly leader: number;
  /** With `MACHINE_STOPPED`: becomes `QuorateError.detail`. */
  readonly stop?: { readonly machine: string; readonly revisionFrom: number; readonly revisionTo: number };
  /** @hidden */
  readonly innerReason?: InnerReason;
  /**
   * What the machine has passed to `refuse`.
   * @hidden
   */
  readonly refusal?: RefusalFields;
}

/** One event of a watch. */
export interface EventFrame {
  readonly kind: "event";
  readonly id: number;
  /**
   * If above 0, the client now has all events up to this revision. When several events are sent
   * together, only the last one has a revision, and the others have 0.
   */
  readonly revision: number;
  readonly bytes: Uint8Array;
}

/** A part of a snapshot file. `FORMAT.md` of `@quorate/log` describes the format. */
export interface SnapshotPartFrame {
  readonly kind: "snapshot";
  readonly id: number;
  readonly slot: number;
  readonly position: number;
  /** Size of the whole snapshot. */
  readonly bytesTotal: number;
  /** CRC-32C of `bytes`. */
  readonly checksum: number;
  readonly bytes: Uint8Array;
}

/** The node that leads a group, as far as the sender knows. */
export interface GroupLeader {
  readonly group: number;
  readonly node: number;
}

/** What a node of a cluster over several sites reports, so that stale reads can find a near replica. */
export interface SitesReport {
  /** The nodes of each site. */
  readonly nodes: readonly (readonly number[])[];
  /** The groups in which the sender has a replica that hears from a leader, and is not far behind. */
  readonly upToDate: readonly number[];
}

/** Status fields of a replica, by name. Undefined fields are not sent. */
export type StatusFields = Readonly<Record<string, string | number | undefined>>;

/** A frame from a replica. */
export type ServerFrame =
  | ReplyFrame
  | ErrorFrame
  | EventFrame
  | SnapshotPartFrame
  /** The replica ended the watch. The client may start it again, here or elsewhere. */
  | { readonly kind: "watch-ended"; readonly id: number; readonly why: string }
  | { readonly kind: "status"; readonly id: number; readonly status: StatusFields }
  | { readonly kind: "pong"; readonly id: number }
  /**
   * The new list of endpoints, sent without a request whenever the list in `ServerHello` has
   * changed.
   */
  | { readonly kind: "endpoints"; readonly endpoints: readonly NodeEndpoint[] }
  /**
   * The leaders that the node knows, sent without a request after `ServerHello` and whenever they
   * have changed.
   */
  | {
      readonly kind: "leaders";
      readonly leaders: readonly GroupLeader[];
      readonly sites?: SitesReport;
    }
  /**
   * Precedes each `leaders` frame, once the node has a cluster. The id differs from that of an earlier
   * cluster with the same name and addresses. It is 0 while the node belongs to no cluster.
   */
  | { readonly kind: "cluster"; readonly clusterId: number }
  /** Precedes each `leaders` frame of a cluster that has a standby site, or has had a failover. */
  | ({ readonly kind: "timeline" } & ServedTimeline);

/** The timeline in which a node serves. A node of an older one has been left behind by a failover. */
export interface ServedTimeline {
  /** Only timelines with the same id can be compared. A restored cluster has another one. */
  readonly clusterId: number;
  readonly number: number;
}
