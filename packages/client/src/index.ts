export type { GroupMap, KeyRange, PositionRange } from "@quorate/ranges";
export type {
  CallFrame,
  ClientFrame,
  Connection,
  ConnectionEnd,
  ConnectionEvents,
  Dial,
  ErrorFrame,
  EventFrame,
  GroupLeader,
  MemberChange,
  NodeEndpoint,
  NodeRequestFrame,
  ReadFrame,
  ReplyFrame,
  Route,
  ServerFrame,
  ServedTimeline,
  ServerHello,
  StatusFields,
  WatchFrame,
  ActivateFrame,
  MembersFrame,
  SnapshotFrame,
  SnapshotPartFrame,
} from "./connections/dial.ts";
export { DIRECT_ROUTE } from "./connections/dial.ts";
export type { GroupCallers, KeyLocation } from "./groups/group-callers.ts";
export type { Client } from "./client-interface.ts";
export { type ClientOptions, createClient } from "./client.ts";
export { CLIENT_LIMITS, type ClientLimits, SESSION_TTL_MS } from "./limits.ts";
export { type EndpointStatus } from "./connections/link.ts";
export type { SnapshotPart, SnapshotPlace } from "./connections/endpoint-requests.ts";
export type { ReplicaReport } from "./connections/replica-report.ts";

// Internals that earlier releases exported. The packages get them from internal.ts.
export {
  /** @deprecated Internal. */
  GROUP_MAP_TOPIC,
  /** @deprecated Internal. */
  groupMapAnswer,
} from "./groups/group-map-answer.ts";
export {
  /** @deprecated Internal. */
  keyedFraction,
  /** @deprecated Internal. */
  keyedInteger,
  /** @deprecated Internal. */
  choosePauseMs,
} from "./keyed-random.ts";
export {
  /** @deprecated Internal. */
  Link,
  /** @deprecated Internal. */
  type ResponseHandler,
} from "./connections/link.ts";

// Names of the first release.
export {
  /** @deprecated Internal. */
  keyedInteger as keyedIdentity,
  /** @deprecated Internal. */
  choosePauseMs as pauseMs,
} from "./keyed-random.ts";
