/**
 * `quorate/client`: sessions, retries and routing, over any kind of connection. `connect` of `quorate` assembles this
 * client for you. Use it directly to supply your own transport or clock.
 *
 * @example
 * ```ts
 * import { fromReducer, machineClient } from "quorate";
 * import { createClient, type Dial } from "quorate/client";
 * import { createNodeClock } from "quorate/log/node";
 *
 * const counter = fromReducer({ name: "counter", version: 1, initial: 0, apply: (sum, add: number) => [sum + add, sum] });
 *
 * async function addOne(dial: Dial): Promise<void> {
 *   const seed = Math.floor(Math.random() * 2 ** 53);
 *   const client = createClient({ endpoints: ["node-1"], dial, clock: createNodeClock(), seed });
 *   await machineClient(client, counter).call(1);
 *   await client.close();
 * }
 * ```
 * @packageDocumentation
 */

export type { InnerReason, RefusalFields } from "@quorate/base";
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
export type { GroupCallers, KeyLocation } from "./groups/group-callers.ts";
export type { Client } from "./client-interface.ts";
export { createClient } from "./client.ts";
export type { ClientOptions } from "./client-options.ts";
export type { ClientLimits } from "./limits.ts";
export type { EndpointStatus } from "./connections/link.ts";
export type { SnapshotPart, SnapshotPlace } from "./groups/endpoint-requests.ts";
export type { ReplicaReport } from "./connections/replica-report.ts";
