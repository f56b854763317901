import { argument } from "@quorate/base";

export type { PositionRange } from "@quorate/ranges";
export { type Activation } from "./contract/batch.ts";
export type { Caller, CallOptions, ReadLevel, ReadOptions, Reply, SessionLease, Settled } from "./contract/caller.ts";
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
} from "@quorate/base";
export type { AsyncClosable } from "@quorate/base";
export { type Clock } from "@quorate/base";
export { type Codec, SizeExceeded } from "@quorate/base";
export type { Composite, Settlement, SupportedMachine } from "./contract/composite.ts";
export type { ComposeOptions, MachineFault } from "./compose/compose-options.ts";
export { compose } from "./compose/compose.ts";
export {
  type Code,
  type CodeEntry,
  codeEntry,
  codes,
  type Detail,
  type Outcome,
  QuorateError,
  type Reason,
  type RequestId,
} from "@quorate/base";
export {
  type KeyedAskQuery,
  type KeyedListQuery,
  type KeyedMachineDefinition,
  type KeyedShape,
} from "./rooms/keyed/definition.ts";
export { keyed } from "./rooms/keyed/keyed.ts";
export { LeaseClock, type LeaseTime } from "@quorate/base";
export { recordImage, recordRestore } from "./contract/record-image.ts";
export type {
  NextState,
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
} from "./rooms/reducer/definition.ts";
export type { LiteralHint, Literals, Uninferred } from "@quorate/base";
export type { DeclaredReplies, IfReplying, Replying, ReplyTo, WithReply } from "./rooms/reducer/replies.ts";
export { fromReducer } from "./rooms/reducer/from-reducer.ts";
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
  StateHistory,
  StateMachine,
  Watcher,
} from "./contract/state-machine.ts";
export { cbor, decodeCbor, encodeCbor } from "@quorate/base";
export type { Encodable, RequiresEncodable } from "@quorate/base";
export { machineAddress } from "./contract/versions.ts";
export type { WatchCallOptions } from "./contract/caller.ts";
export type { FrozenMachine, MachineHistory } from "./contract/composite.ts";
export type { KeyMemory } from "./rooms/keyed/key-memory.ts";
export type { BatchPlace, CallTracer, MachineCall } from "./contract/machine-calls.ts";
export type { EnterKey, PostponeFailure, Sharding } from "./contract/state-machine.ts";
export type { Span } from "@quorate/ranges";
export type { Access, Draft, Forward, Measured, OwnedRanges, Shardable } from "./contract/shardable.ts";
export {
  PARTICIPANT,
  type Participant,
  type PlannedCommand,
  type ReadCheck,
  type Transactional,
  type TransactionScope,
} from "./contract/participant.ts";
export type { KeyedOptions } from "./rooms/keyed/definition.ts";
export { refuse } from "./contract/refuse.ts";

export type { TimelineStart } from "./compose/timeline.ts";
export type { DueKey } from "@quorate/base";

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
} from "@quorate/base";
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
} from "./contract/batch.ts";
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
} from "@quorate/base";
export {
  /** @deprecated Internal. */
  createAfter,
} from "@quorate/base";
export {
  /** @deprecated Internal. */
  crc32c,
} from "@quorate/base";
export {
  /** @deprecated Internal. */
  describeThrown,
} from "@quorate/base";
export {
  /** @deprecated Internal. */
  nameRequest,
} from "@quorate/base";
export {
  /** @deprecated Internal. */
  KEY_LENGTH_MAX,
  /** @deprecated Internal. */
  KEY_LIST_MAX,
} from "./rooms/keyed/definition.ts";
export {
  /** @deprecated Internal. */
  CLOCK_LAG_MS_MAX,
} from "@quorate/base";
export {
  /** @deprecated Internal. */
  IdMap,
} from "@quorate/base";
export {
  /** @deprecated Internal. */
  LogTimeStamper,
  /** @deprecated Internal. */
  nextLogTimeMs,
} from "./contract/log-time.ts";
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
} from "@quorate/base";
export {
  /** @deprecated Internal. */
  nameNodes,
} from "@quorate/base";
export {
  /** @deprecated Internal. */
  forwardAbort,
  /** @deprecated Internal. */
  onAbort,
} from "@quorate/base";
export {
  /** @deprecated Internal. */
  type OwnedPositions,
  /** @deprecated Internal. */
  RANGES_MACHINE,
} from "./system/ranges-machine.ts";
export {
  /** @deprecated Internal. */
  rangesMachine,
  /** @deprecated Internal. */
  type RangesShape,
} from "./system/released-ranges-machine.ts";
export {
  /** @deprecated Internal. */
  raiseRevision,
} from "./compose/raise-revision.ts";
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
} from "./contract/settlement-error.ts";
export {
  /** @deprecated Internal. */
  DueKeys,
} from "@quorate/base";
export {
  /** @deprecated Internal. */
  compareKeys,
  /** @deprecated Internal. */
  createSortedMap,
  /** @deprecated Internal. */
  type SortedMap,
} from "@quorate/base";
export {
  /** @deprecated Internal. */
  decodeTuple,
  /** @deprecated Internal. */
  encodeTuple,
  /** @deprecated Internal. */
  tupleCodec,
} from "@quorate/base";
export {
  /** @deprecated Internal. */
  MACHINE_NAME_LENGTH_MAX,
  /** @deprecated Internal. */
  machineNameOf,
} from "./contract/versions.ts";
export {
  /** @deprecated Internal. */
  xxh32,
} from "@quorate/base";

// Names of the first release.
export {
  /** @deprecated Internal. */
  VALUE_DEPTH_MAX as CBOR_DEPTH_MAX,
} from "@quorate/base";
export {
  /** @deprecated Use `OpenResult`. */
  type OpenResult as Opened,
  /** @deprecated Use `RenewResult`. */
  type RenewResult as Renewed,
} from "./session/command.ts";
export {
  /** @deprecated Use `MachineContext`. */
  type MachineContext as Neighbours,
} from "./contract/state-machine.ts";
export {
  /** @deprecated Internal. */
  CLOCK_LAG_MS_MAX as APART_MS_MAX,
} from "@quorate/base";
