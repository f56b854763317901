/**
 * The connection that `connect()` returns (`connect-from.ts`), for Node and browsers.
 *
 * - `app/`: the clients of deployed rooms, tables and queues.
 * - `logs/`: logs.
 * - `machines/`: reads state machines without their code, for operators.
 * - `stores/`: the replicas of stores, in layers: the keys that they have `shared`, the `local` store, `snapshots` and `versions`.
 * - `transactions/`: `atomic` and `transact`.
 * - `recipes/`, `actors/`, `registers/`: what clients build on keys and locks.
 *
 * This file is for the other packages of the workspace. Users cannot import this file.
 */
export { clusterNameRule, endpointRule, type Rules } from "./arguments.ts";
export { type ConnectArgument, type ConnectOptions, LOCAL_ENDPOINTS } from "./connect-options.ts";
export { connectFrom } from "./connect-from.ts";
export { connectLiteFrom, type QuorateLite } from "./connect-lite.ts";
export { checkConnectOptions, type Platform } from "./platform.ts";
export type { Quorate } from "./connection.ts";
export { clientEndpointOf, endpointOf, isLoopback, isWildcard, parseHostAndPort } from "./endpoint.ts";
export { keyspaceRoutes } from "./keyspace-router.ts";
export { joinNodeIds, parseNodeIds } from "./node-ids.ts";
export { isTransient, pauseAfter } from "./recipes/holding.ts";
export { checkPeriod, PERIOD_MS_MIN, RUNS_PREFIX } from "./recipes/period.ts";
export { LIVE_PATH, type LiveData, type LiveReplica, type LiveSites, type LiveSlot } from "./live-data.ts";
export { createProvingDial } from "./proving-dial.ts";
export { actor, type ActorDefinition, ACTORS_MACHINE, actorsMachine, type Send } from "@quorate/actor";
export {
  ACTOR_NAME_RULE,
  CHECK_PASS_TOPIC,
  ISSUE_PASS_TOPIC,
  type PassCheck,
  passCheckCodec,
  passCodec,
  type PassRequest,
  passRequestCodec,
  type PassScope,
  type PassVerdict,
  passVerdictCodec,
  serviceOf,
} from "@quorate/actor";
export { announcementKey } from "./recipes/service-keys.ts";
export { type ActorWorker, serveActors } from "./actors/serve-actors.ts";
export { voidFromOf } from "./registers/marker.ts";
export { CALL_MS_MAX as REGISTER_CALL_MS_MAX, type Quorums } from "./registers/quorum.ts";
export { registers, ringRegisters } from "./registers/registers.ts";
export type { Registers, RingRegisters } from "./registers/types.ts";
export type { LiveMove, LiveRange, LiveRanges } from "./live-data.ts";
export type { Atomic } from "./transactions/atomic.ts";
export type { Transaction } from "./app/transaction.ts";
export {
  addScope,
  APP_NAME,
  type AppScope,
  ONCE_KEYSPACE,
  onceKeyspacesOf,
  SCHEDULE_LOCKS,
  scheduleLocksOf,
  SHARED_SCOPE,
} from "./app/app-scope.ts";
export { onceOf } from "./app/once.ts";
export { ENDINGS_KEYSPACE } from "./app/queues.ts";
export type { QueueJob } from "./app/queue-types.ts";
export type { LiveTableQuery, TablePage, TableQuery } from "./app/tables/types.ts";
export { inUsersWords } from "./app/room-errors.ts";
export { withId } from "./app/rooms.ts";
export { TABLE_KEYSPACES } from "@quorate/kv";
export {
  checkStoredTenant,
  findMisfit,
  readStoredTenant,
  standInsFor,
  type StoredTenant,
  type UntypedTable,
} from "./app/tables/stored-tenant.ts";
export { deleteJob, type ListedJob, listJobs, listQueues, type QueueCounts, retryJob } from "./recipes/queue-admin.ts";
export { type MachineClient, machineClient } from "./machine-client.ts";
export { type MachineImage, MachineReader, type ReducerState, unknownMachine } from "./machines/machine-reader.ts";
export {
  type LoggedCommand,
  type LogPage,
  MACHINE_TOPICS,
  machineCodecs,
  type MachineDescription,
  type MachineRequest,
  type StatePiece,
} from "./machines/messages.ts";
export { readingStopped } from "./machines/read-stopped.ts";
export { UntypedRooms } from "./untyped-rooms.ts";
export { GROWTH_TOPIC, growthCodec } from "./stores/snapshots/growth-gauge.ts";
export { DATE_TOPIC, dateCodec } from "./recipes/cluster-date.ts";
export { NAME_RULE } from "./recipes/name-rule.ts";
export { hasMissedTime, parseCalendar } from "./recipes/calendar.ts";
export type { Calendar } from "./recipes/calendar-types.ts";
export { dueDateOf, dueMark, JobKeys, jobName, QUEUES_PREFIX } from "@quorate/kv";
export { type Job, jobQueue } from "./recipes/index.ts";
export type { LogEntry, ReplicatedLog } from "./logs/types.ts";
export { LATCH, type LatchGuard, type LatchOptions, type LogLatch } from "./logs/latch.ts";
export type { ReplicatedStore, ReplicateOptions, StoreReplica } from "./stores/shared/store-types.ts";
export {
  type ApplyPlan,
  type CallOutcome,
  type Doubt,
  STORE_VERSIONS,
  type StoreCustody,
  type StoreGuard,
  type StoreVersions,
  type Suspicion,
} from "./stores/shared/store-versions.ts";
export { EffectAppender } from "./logs/effect-appender.ts";
export { POSITION_RULE } from "./logs/entries.ts";
export type { Standstill } from "./stores/standstill.ts";
export { StoreOperator, type StoreStatus } from "./stores/store-operator.ts";
export { WATCH_QUERY } from "./watch-query.ts";
export { findParts } from "./connection-parts.ts";
