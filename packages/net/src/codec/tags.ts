/**
 * The numbers that name the kind of each item in a frame. A number never gets another meaning, even
 * when it is no longer used. `docs/low-level/wire-protocol.md` lists all kinds with their fields.
 */

/** The version of the wire format. Every frame begins with it. */
export const WIRE_VERSION = 1;

/** The WebSocket sub-protocol of all connections, between nodes and with clients. */
export const SUB_PROTOCOL = "quorate.v1";

/** Kinds of items in a frame between peers. */
export const PeerTag = {
  hello: 0,
  /** Names the group and the sender of the messages after it. */
  sender: 1,
  preVote: 2,
  preVoteAnswer: 3,
  prepare: 4,
  promise: 5,
  reject: 6,
  accept: 7,
  accepted: 8,
  heartbeat: 9,
  heartbeatAnswer: 10,
  fetch: 11,
  learn: 12,
  readRequest: 13,
  readBound: 14,
  resign: 15,
  snapshotChunk: 32,
  snapshotWanted: 33,
  digest: 34,
  forming: 35,
  oldCopy: 36,
  announcement: 37,
  nodeHeartbeat: 40,
  relay: 39,
  progress: 41,
  audit: 42,
  detailsWanted: 43,
  details: 44,
  idleTimes: 48,
  bytesWanted: 52,
  lentBytes: 53,
  standing: 54,
  opinionWanted: 55,
  opinion: 56,
} as const;

/** Kinds of items in a frame from a client. */
export const ClientTag = {
  hello: 0,
  call: 1,
  read: 2,
  watch: 3,
  more: 4,
  cancel: 5,
  status: 6,
  ping: 7,
  snapshot: 8,
  activate: 9,
  members: 10,
  /** Says to which group the requests after it go, and whether to pass them on to the leader. */
  route: 11,
  nodeRequest: 12,
  patientCall: 13,
  /** Stands for several consecutive calls. */
  calls: 14,
} as const;

/** Kinds of items in a frame to a client. */
export const ServerTag = {
  hello: 0,
  reply: 1,
  error: 2,
  event: 3,
  watchEnded: 4,
  status: 5,
  pong: 6,
  snapshot: 7,
  endpoints: 8,
  leaders: 9,
  timeline: 10,
  cluster: 11,
  sites: 12,
  /** Precedes each error. */
  reason: 13,
  /** Precedes each `leaders` item. */
  features: 14,
  /** Precedes each `reason` item. */
  causes: 15,
  /** Precedes the `causes` item of a `MACHINE_STOPPED` error. */
  stop: 16,
} as const;

/**
 * The request id of items that answer no request. Real request ids start at 1, so even a client that does not know
 * the kind of such an item cannot mistake it for a reply.
 */
export const NO_REQUEST_ID = 0;

/** A client or relaying node of 0.9.0 sends `ClientTag.calls` and `ClientTag.patientCall` only to a node that names these. */
export const NODE_FEATURES: readonly string[] = ["grouped-calls", "patient-calls"];

/**
 * Kinds of log entries. Frames do not contain these words, but their indexes in this list. The same
 * applies to the lists below.
 */
export const ENTRY_KINDS = ["batch", "noop", "members"] as const;

export const READ_LEVELS = ["linearizable", "lease", "session", "stale"] as const;

export const MEMBER_ACTIONS = ["add", "remove", "transfer"] as const;

/** Outcomes of failed requests. */
export const OUTCOMES = ["applied", "not-applied", "unknown"] as const;

/** States of a cluster that is being formed. */
export const FORMING_STATES = ["new", "agreed", "formed"] as const;
