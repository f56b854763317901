/**
 * `quorate/client`: sessions, retries and routing, over any kind of connection. `connect` of `quorate` assembles this
 * client for you. Use it directly to supply your own transport or clock.
 *
 * @example
 * ```ts
 * import { createClient } from "quorate/client";
 * import { kv } from "quorate/kv";
 * import { createNodeClock } from "quorate/log/node";
 * import { dialWebSocket } from "quorate/net/node";
 *
 * const clock = createNodeClock();
 * const seed = Math.floor(Math.random() * 2 ** 53);
 * const client = createClient({ endpoints: ["ws://127.0.0.1:7401"], dial: dialWebSocket({ clock }), clock, seed });
 * await kv(client).put("greeting", "hello");
 * await client.close();
 * ```
 * @packageDocumentation
 */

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
