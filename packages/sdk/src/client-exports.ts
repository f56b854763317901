/**
 * The exports that Node and browsers share: all that a client needs, including every type that
 * appears in a signature of `connect()`.
 */
export { type ConnectOptions, LOCAL_ENDPOINTS } from "./connect-options.ts";
export type { Quorate } from "./connection.ts";
export * from "./recipes/index.ts";
export {
  type KeyClient,
  type KeyedClient,
  keyedClient,
  type KeyedClientOf,
  type KeysOptions,
  type RoomInTransaction,
} from "./keyed-client.ts";
export type { RoomEvent, RoomsWatch, WatchAllOptions } from "./rooms-watch.ts";
export type { Atomic, AtomicResult } from "./transactions/atomic.ts";
export {
  type DeferredQueue,
  MISSING,
  cached,
  type QueryContext,
  queue,
  type QueueAddOptions,
  type QueueDefinition,
  range,
  room,
  type RoomCalls,
  type RoomContext,
  type RoomDefinition,
  type Schema,
  table,
  type TableBounds,
  type TableDefinition,
  type TableRange,
  typed,
} from "@quorate/app";
export type { Queue, QueueJob } from "./app/queue-types.ts";
export type { DeferredRoom, RoomHandle, RoomOptions, Rooms } from "./app/rooms.ts";
export type {
  LiveTableQuery,
  Table,
  TableHandle,
  TablePage,
  TablePageOptions,
  TableQuery,
  TableWhere,
} from "./app/tables/types.ts";
export type { Transaction, TransactOptions } from "./app/transaction.ts";
export {
  type MachineClient,
  machineClient,
  type MachineClientOf,
  type RequestArguments,
  type WatchRequest,
} from "./machine-client.ts";
export { type QueryTarget, watchQuery } from "./watch-query.ts";
export {
  type AsyncClosable,
  type Check,
  type Code,
  type Codec,
  type Detail,
  type Encodable,
  type LiteralHint,
  type Literals,
  type MapBound,
  type MapKey,
  type MapRange,
  type Outcome,
  PersistentMap,
  QuorateError,
  type LeaseTime,
  type Reason,
  type RequestId,
  type RequiresEncodable,
} from "@quorate/base";
export {
  keyed,
  type KeyedAskQuery,
  type KeyedMachineDefinition,
  type KeyedOptions,
  type KeyedShape,
} from "@quorate/keyed";
export {
  type At,
  type Caller,
  type CallOptions,
  type DeclaredReplies,
  failReplica,
  fromReducer,
  type IfReplying,
  type Image,
  refuse,
  type LockKeeper,
  type MachineDefinition,
  type MachineContext,
  type NextState,
  type ReadLevel,
  type ReadOptions,
  type ReducerDateTimer,
  type ReducerDefinition,
  type ReducerFunctions,
  type ReducerMachineDefinition,
  type ReducerShape,
  type ReducerTimer,
  type ReducerVersions,
  type Room,
  type RoomJobOptions,
  type RoomTarget,
  type RoomView,
  type SessionLease,
  type Settled,
  type Reply,
  type Replying,
  type ReplyTo,
  type WithReply,
  type Restore,
  type Shape,
  type StateMachine,
  type Watcher,
} from "@quorate/machine";
export {
  type AcquireOptions,
  type IfAvailableOptions,
  type AuditEntry,
  type ClaimState,
  type ClaimStatus,
  type ForcedClaim,
  type DescribedClaim,
  type DescribedLock,
  type Election,
  election,
  Fence,
  type FenceOptions,
  type ForceOptions,
  type HeldLock,
  type HeldLockState,
  type Leader,
  type Leadership,
  type LockClient,
  type LockListing,
  type LockMode,
} from "@quorate/lock";
export {
  type BoundWriteResult,
  compare,
  type Compared,
  type Comparisons,
  type Condition,
  type Compare,
  type TransactionOperation,
  type ExpectedState,
  type FollowedChange,
  type FollowedMap,
  type FollowOptions,
  type Keyspace,
  type KeyspaceFollowOptions,
  type KeyspaceInTransaction,
  type KeyspaceMap,
  type KeyspacePage,
  type KeyspaceRangeOptions,
  type KeyspaceTransaction,
  type KeyspaceTransactionResult,
  type KeyspaceWatch,
  type KeyspaceWatchEvent,
  type KeyspaceWatchOptions,
  type KeyspaceWriteOptions,
  type Tenants,
  type Kv,
  type KvChange,
  KvEntry,
  KvError,
  type KvPage,
  type KvRange,
  type KvRead,
  type KvReadOptions,
  type KvStatus,
  KvWatch,
  type KvWatchEvent,
  type LifetimeOptions,
  type Operation,
  operation,
  type OperationResult,
  type Operations,
  type Operator,
  type PutOptions,
  type RangeOperationOptions,
  type RangeOptions,
  type RefusalCode,
  TransactionBuilder,
  type TransactionResult,
  type Value,
  type WatchOptions,
  type WriteResult,
} from "@quorate/kv";
// The commands behind `Operation` and `Condition`.
export type {
  Append,
  ChangeCause,
  CompareAndSet,
  ComparedNumber,
  CompareKey,
  Delete,
  Expected,
  Increment,
  KeyRange,
  KeyTuple,
  Put,
  RangeRead,
  KvTransaction,
} from "@quorate/kv";
export type {
  Client,
  EndpointStatus,
  KeyLocation,
  MemberChange,
  ReplicaReport,
  SnapshotPart,
  SnapshotPlace,
} from "@quorate/client";
export {
  actor,
  type ActorContext,
  type ActorDefinition,
  type ActorFunctions,
  type AnyActor,
  type HandleContext,
  type Send,
} from "@quorate/actor";
export type { ActorClient, ActorClientOptions, ActorKeyClient } from "./actors/actor-client.ts";
export type { HttpRequest, HttpResponse } from "./actors/http.ts";
export { type ActorWorker, serveActors, type ServeActorsOptions } from "./actors/serve-actors.ts";
export type { ChangeStoresOptions, ChangeStoresResult } from "./registers/change.ts";
export type { Quorums } from "./registers/quorum.ts";
export { registers, ringRegisters } from "./registers/registers.ts";
export type {
  RegisterCallOptions,
  RegisterEntry,
  Registers,
  RegistersOptions,
  RingRegisters,
  RingRegistersOptions,
} from "./registers/types.ts";
export type { RepairOptions, RepairResult } from "./registers/repair.ts";
export type { LogAppendOptions, LogEntry, LogInTransaction, LogReadOptions, ReplicatedLog } from "./logs/types.ts";
export type {
  ReplicatedStore,
  ReplicateOptions,
  SeedOptions,
  StoreComparison,
  StoreReplica,
  StoreSnapshot,
} from "./stores/shared/store-types.ts";
