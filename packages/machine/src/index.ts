import * as argument from "./arguments.ts";

export type { PositionRange } from "@quorate/ranges";
export { type Activation } from "./batch.ts";
export type { Caller, CallOptions, ReadLevel, ReadOptions, Reply, SessionLease, Settled } from "./caller.ts";
export {
  type Check,
  checkBoolean,
  checkBytes,
  type Checked,
  checkInt,
  checkKinds,
  checkList,
  checkNull,
  checkNullable,
  checkNumber,
  checkOneOf,
  checkText,
  checkTuple,
} from "./check.ts";
export type { AsyncClosable } from "./closable.ts";
export { type Clock } from "./clock.ts";
export { type Codec, SizeExceeded } from "./codec.ts";
export type { Composite, Settlement, SupportedMachine } from "./composite.ts";
export type { ComposeOptions, MachineFault } from "./compose-options.ts";
export { compose } from "./compose.ts";
export {
  type Code,
  type CodeEntry,
  codeEntry,
  codes,
  type Detail,
  type Outcome,
  QuorateError,
  type RequestId,
} from "./errors.ts";
export {
  type KeyedAskQuery,
  type KeyedListQuery,
  type KeyedMachineDefinition,
  type KeyedShape,
} from "./keyed/definition.ts";
export { keyed } from "./keyed/keyed.ts";
export { LeaseClock, type LeaseTime } from "./lease-clock.ts";
export { recordImage, recordRestore } from "./record-image.ts";
export type {
  ReducerDateTimer,
  ReducerDefinition,
  ReducerFunctions,
  ReducerMachineDefinition,
  ReducerShape,
  ReducerTimer,
  ReducerVersions,
  Room,
  RoomJobOptions,
  RoomTarget,
  RoomView,
} from "./reducer/definition.ts";
export type { Uninferred } from "./uninferred.ts";
export type { DeclaredReplies, IfReplying, Replying, ReplyTo, WithReply } from "./reducer/replies.ts";
export { fromReducer } from "./reducer/from-reducer.ts";
export {
  type OpenResult,
  type RenewResult,
  type SessionCommand,
  sessionCommands,
  sessionResults,
  type SettleResult,
} from "./session/command.ts";
export { SESSION_LIMITS, type SessionLimits } from "./session/limits.ts";
export type {
  At,
  Image,
  LockKeeper,
  MachineDefinition,
  MachineContext,
  MessagePositions,
  PositionOwner,
  Restore,
  Shape,
  StateMachine,
  Watcher,
} from "./state-machine.ts";
export { cbor, decodeCbor, encodeCbor } from "./value/cbor.ts";
export type { Encodable, RequiresEncodable } from "./value/encodable.ts";
export { machineAddress } from "./versions.ts";
export type { WatchCallOptions } from "./caller.ts";
export type { FrozenMachine } from "./composite.ts";
export type { KeyMemory } from "./keyed/key-memory.ts";
export type { BatchPlace, CallTracer, MachineCall } from "./machine-calls.ts";
export type { EnterKey, PostponeFailure, Sharding } from "./state-machine.ts";
export type { Span } from "@quorate/ranges";
export type { Access, Draft, Forward, Measured, OwnedRanges, Shardable } from "./ranges/shardable.ts";
export {
  PARTICIPANT,
  type Participant,
  type PlannedCommand,
  type ReadCheck,
  type Transactional,
  type TransactionScope,
} from "./ranges/participant.ts";
export type { KeyedOptions } from "./keyed/definition.ts";
export { refuse } from "./refuse.ts";

export type { TimelineStart } from "./timeline.ts";
export type { DueKey } from "./sorted/due-keys.ts";

// Internals that earlier releases exported. The packages get them from internal.ts.
export {
  /** @deprecated Internal. */
  argument,
};
export {
  /** @deprecated Internal. */
  type ArgumentRule,
  /** @deprecated Internal. */
  type Signature,
} from "./arguments.ts";
export {
  /** @deprecated Internal. */
  type Batch,
  /** @deprecated Internal. */
  type BatchCommand,
  /** @deprecated Internal. */
  decodeBatch,
  /** @deprecated Internal. */
  encodeBatch,
  /** @deprecated Internal. */
  MACHINE_ADDRESS_LENGTH_MAX,
  /** @deprecated Internal. */
  peekBatchLogTimeMs,
} from "./batch.ts";
export {
  /** @deprecated Internal. */
  expectBytes,
  /** @deprecated Internal. */
  expectInt,
  /** @deprecated Internal. */
  expectList,
  /** @deprecated Internal. */
  expectNumber,
  /** @deprecated Internal. */
  expectText,
  /** @deprecated Internal. */
  expectTuple,
} from "./check.ts";
export {
  /** @deprecated Internal. */
  createAfter,
} from "./clock.ts";
export {
  /** @deprecated Internal. */
  crc32c,
} from "./crc32c.ts";
export {
  /** @deprecated Internal. */
  describeThrown,
} from "./describe-thrown.ts";
export {
  /** @deprecated Internal. */
  nameRequest,
} from "./errors.ts";
export {
  /** @deprecated Internal. */
  KEY_LENGTH_MAX,
  /** @deprecated Internal. */
  KEY_LIST_MAX,
} from "./keyed/definition.ts";
export {
  /** @deprecated Internal. */
  CLOCK_LAG_MS_MAX,
} from "./lease-clock.ts";
export {
  /** @deprecated Internal. */
  IdMap,
} from "./id-map.ts";
export {
  /** @deprecated Internal. */
  LogTimeStamper,
  /** @deprecated Internal. */
  nextLogTimeMs,
} from "./log-time.ts";
export {
  /** @deprecated Internal. */
  type Conversion,
  /** @deprecated Internal. */
  type Field,
  /** @deprecated Internal. */
  type Fields,
  /** @deprecated Internal. */
  type Kinds,
  /** @deprecated Internal. */
  listField,
  /** @deprecated Internal. */
  messageCodec,
  /** @deprecated Internal. */
  nameField,
  /** @deprecated Internal. */
  objectField,
  /** @deprecated Internal. */
  type MemberOfKind,
  /** @deprecated Internal. */
  unionField,
} from "./message-codec.ts";
export {
  /** @deprecated Internal. */
  nameNodes,
} from "./name-nodes.ts";
export {
  /** @deprecated Internal. */
  forwardAbort,
  /** @deprecated Internal. */
  onAbort,
} from "./on-abort.ts";
export {
  /** @deprecated Internal. */
  type OwnedPositions,
  /** @deprecated Internal. */
  RANGES_MACHINE,
} from "./ranges-machine.ts";
export {
  /** @deprecated Internal. */
  rangesMachine,
  /** @deprecated Internal. */
  type RangesShape,
} from "./released-ranges-machine.ts";
export {
  /** @deprecated Internal. */
  raiseRevision,
} from "./raise-revision.ts";
export {
  /** @deprecated Internal. */
  LocalLease,
  /** @deprecated Internal. */
  localLeaseMs,
  /** @deprecated Internal. */
  DRIFT_DEFAULT,
} from "./session/local-lease.ts";
export {
  /** @deprecated Internal. */
  SESSION_MACHINE,
} from "./session/command.ts";
export {
  /** @deprecated Internal. */
  type ListedSession,
  /** @deprecated Internal. */
  SESSION_LIST_MAX,
  /** @deprecated Internal. */
  sessionListQuery,
} from "./session/query.ts";
export {
  /** @deprecated Internal. */
  settlementError,
} from "./settlement-error.ts";
export {
  /** @deprecated Internal. */
  DueKeys,
} from "./sorted/due-keys.ts";
export {
  /** @deprecated Internal. */
  compareKeys,
  /** @deprecated Internal. */
  createSortedMap,
  /** @deprecated Internal. */
  type SortedMap,
} from "./sorted/sorted-map.ts";
export {
  /** @deprecated Internal. */
  decodeTuple,
  /** @deprecated Internal. */
  encodeTuple,
  /** @deprecated Internal. */
  tupleCodec,
} from "./tuple-codec.ts";
export {
  /** @deprecated Internal. */
  MACHINE_NAME_LENGTH_MAX,
  /** @deprecated Internal. */
  machineNameOf,
} from "./versions.ts";
export {
  /** @deprecated Internal. */
  xxh32,
} from "./xxh32.ts";

// Names of the first release.
export {
  /** @deprecated Internal. */
  VALUE_DEPTH_MAX as CBOR_DEPTH_MAX,
} from "./value/flaws.ts";
export {
  /** @deprecated Use `OpenResult`. */
  type OpenResult as Opened,
  /** @deprecated Use `RenewResult`. */
  type RenewResult as Renewed,
} from "./session/command.ts";
export {
  /** @deprecated Use `MachineContext`. */
  type MachineContext as Neighbours,
} from "./state-machine.ts";
export {
  /** @deprecated Internal. */
  CLOCK_LAG_MS_MAX as APART_MS_MAX,
} from "./lease-clock.ts";
