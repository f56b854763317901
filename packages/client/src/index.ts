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
export { GROUP_MAP_TOPIC, groupMapAnswer } from "./groups/group-map-answer.ts";
export { keyedFraction, keyedInteger, choosePauseMs } from "./keyed-random.ts";
export type { Client } from "./client-interface.ts";
export { type ClientOptions, createClient } from "./client.ts";
export { CLIENT_LIMITS, type ClientLimits, SESSION_TTL_MS } from "./limits.ts";
export { type EndpointStatus, Link, type ResponseHandler } from "./connections/link.ts";
export type { SnapshotPart, SnapshotPlace } from "./connections/endpoint-requests.ts";
export type { ReplicaReport } from "./connections/replica-report.ts";
