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
  SitesReport,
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
export { createClient } from "./client.ts";
export type { ClientOptions } from "./client-options.ts";
export { CLIENT_LIMITS, type ClientLimits, SESSION_TTL_MS } from "./limits.ts";
export { type EndpointStatus } from "./connections/link.ts";
export type { SnapshotPart, SnapshotPlace } from "./groups/endpoint-requests.ts";
export type { ReplicaReport } from "./connections/replica-report.ts";
export * from "./legacy-exports.ts";
