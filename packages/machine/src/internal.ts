/**
 * State machines, and the way of a command through them. The folders are layers, from the bottom:
 *
 * - `rows/`: the memtable of keys that may be on disk.
 * - `contract/`: what a machine must do, and the rules of each log version.
 * - `session/`: sessions, by which each request is applied once.
 * - `stops/`: the tallies of the application's machines, and which of these are stopped.
 * - `step/`: applies a batch. It knows no machine by name.
 * - `date/`: the machine that gives a log its date.
 * - `state/`: immutable states, and their encoding.
 * - `reducer/`: `fromReducer`.
 * - `compose/`: the whole state of a log, its upgrades and its image.
 *
 * This file is for the other packages of the workspace. Users cannot import this file.
 */
export * from "./index.ts";
export type { PositionRange } from "@quorate/ranges";
export type {
  Caller,
  CallOptions,
  MachineCallOptions,
  ReadLevel,
  ReadOptions,
  Reply,
  SessionLease,
  Settled,
} from "./contract/caller.ts";
export {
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
  type AsyncClosable,
  SizeExceeded,
  type CodeEntry,
  codeEntry,
  codes,
  type Detail,
  type Outcome,
  QuorateError,
  type Reason,
  LeaseClock,
  type LeaseTime,
  type DueKey,
} from "@quorate/base";
export type { DeclaredReplies, Exact, FieldOf, IfReplying, Replying, ReplyTo, WithReply } from "./reducer/replies.ts";
export { namesOf } from "./reducer/named-handlers.ts";
export type { NamedMethod, NamedMethods } from "./reducer/named-types.ts";
export { SESSION_LIMITS } from "./session/limits.ts";
export { machineAddress } from "./contract/versions.ts";
export { PARTICIPANT } from "./contract/participant.ts";
export { refuse } from "./contract/refuse.ts";
export { failReplica } from "./contract/replica-failure.ts";
export {
  type Batch,
  type BatchCommand,
  decodeBatch,
  encodeBatch,
  MACHINE_ADDRESS_LENGTH_MAX,
  peekBatchLogTimeMs,
} from "./contract/batch.ts";
export { defaultTimeoutOf, setDefaultTimeout } from "./contract/default-timeout.ts";
export { LogTimeStamper, nextLogTimeMs } from "./contract/log-time.ts";
export { changeReducerState } from "./compose/change-state.ts";
export { readReducerInImage } from "./compose/saved-reducer.ts";
export { lostImage, machinesInImage, raiseRevision } from "./compose/raise-revision.ts";
export { LocalLease, localLeaseMs, DRIFT_DEFAULT } from "./session/local-lease.ts";
export { ORDERED_SESSION_OFFSET, SESSION_MACHINE } from "./session/command.ts";
export { type ListedSession, SESSION_LIST_MAX, sessionListQuery } from "./session/query.ts";
export { appliedError, settlementError } from "./contract/settlement-error.ts";
export { MACHINE_NAME_LENGTH_MAX, machineNameOf, VERSION_MAX } from "./contract/versions.ts";
export { findNote, noteActivation } from "./contract/batch.ts";
export {
  type BatchPlace,
  CALL_KINDS,
  CallFailure,
  type CallTracer,
  describeCall,
  type MachineCall,
  nameStep,
} from "./contract/machine-calls.ts";
export type { KeyMemory } from "./contract/key-memory.ts";
export {
  CALL_OPTIONS,
  callOptionsOf,
  IS_PATIENT,
  NEEDED_REVISION,
  type PatientCallOptions,
  READ_OPTIONS,
  readOptionsOf,
  type RevisionReadOptions,
} from "./contract/call-options.ts";
export type { WatchCallOptions } from "./contract/caller.ts";
export { corruptImage, readWholeImage } from "./contract/record-image.ts";
export {
  clipReason,
  copyRefusalData,
  findRefusal,
  findUnreadiness,
  notReady,
  repeatRefusal,
  OUTDATED,
} from "./contract/refuse.ts";
export { refusalTextOf, refusedError, refusedQueryError } from "./contract/refusal-text.ts";
export type { LocalReducer } from "./reducer/local-reducer.ts";
export { belongsToApplication } from "./stops/stop-table.ts";
export { machinesOf } from "./compose/compose.ts";
export { assertStateInvariants } from "./compose/assert-invariants.ts";
export { type CheckedPosition, must, mustIndexExactly, StateInvariantError } from "./invariants.ts";
export type { ActiveMachines } from "./step/active-machines.ts";
export { encodeTimelineBatch, readTimelineStart, REVISION_JUMP, TIMELINE_ACTIVATION } from "./compose/timeline.ts";
export { mayHaveEmptyKey } from "./contract/import-target.ts";
export { DATE_AHEAD_MS, DATE_MACHINE, DATE_SLACK_MS, dateMachine, type SetDate } from "./date/date-machine.ts";
export { BACKLOG_FULL, channelOf, LOG, QUEUE, routeOf } from "./contract/routes.ts";
export { CALL_EFFECTS_MAX, CallRoom, EFFECT_BYTES_MAX, jobCodec, needsOf } from "./reducer/room.ts";
export { decodeSealed, decodeSealedItems, encodeSealed } from "./state/state-codec.ts";
export { Chunked, ContainerBuilder, containerKindOf, expand, trimSharedChunks } from "./state/chunked.ts";
export { decodeChunked, encodeChunked } from "./state/chunked-codec.ts";
export { ChunkedEdit } from "./state/chunked-edit.ts";
export { addressOf } from "./contract/versions.ts";
export { decodeReducerImage, restoreTimedState } from "./reducer/reducer-image.ts";
export { DueTable } from "./rows/due-table.ts";
export { countRow, decodeRowKey, encodeRowKey, noRows, type RowTotals } from "./rows/row-bytes.ts";
export { type LogRows, type RowCapture, type RowMachine } from "./rows/row-machine.ts";
export { RowTable } from "./rows/row-table.ts";
export { type FrozenTable, type Row, type RowFiles, ROWS_MISSING, UnreadableRows } from "./rows/stored-rows.ts";
export { beginWithoutRows, type DamagedImage, refillRows, restoreWithoutRows } from "./compose/damaged-image.ts";
export type { RowRefill } from "./rows/row-machine.ts";
export { splitImage } from "./compose/split-image.ts";
export { Later, type Soon, type Take } from "./contract/later.ts";
export { Reader } from "./contract/reader.ts";
export { SEALED_STATES } from "./state/state-rules.ts";
export type { Preparing } from "./contract/shardable.ts";
export type { Wake } from "./contract/wake.ts";
export { decodeOpened, decodeRenewed, decodeSettled, findSettledNumber } from "./session/command.ts";
export { findWorkPhase, isUrgent } from "./compose/urgent.ts";
export { rulesOf } from "./contract/log-rules.ts";
export { KEY_RESERVED, notReadyError, RESERVED_WORDS } from "./contract/refuse.ts";
export { type ExtendedDefinition, hasImmutableStates, type LogServices } from "./contract/extensions.ts";
export { keyBeside, POSTPONED_MS, type SideRow, type TimedState, TimedStates } from "./reducer/timed-states.ts";
export { dueMsOfDate } from "./date/due-dates.ts";
export type { AnyReducerDefinition } from "./reducer/definition.ts";
export {
  type ClusterIdentity,
  clusterOf,
  clusterReplacedError,
  endingWithCluster,
  ENDS_WITH_CLUSTER,
  type InternalWatchOptions,
  isClusterReplaced,
  LINEAGE,
  type Lineage,
  lineageOf,
} from "./contract/lineage.ts";
export { decodeQueryWatch, type QueryWatchRequest } from "./contract/query-watch.ts";
export type { Effect, EffectOutbox, LogDate, LogRanges } from "./contract/extensions.ts";
export { allKnown, whenKnown } from "./contract/later.ts";
export { skippedCall } from "./contract/machine-calls.ts";
export { recordViewRestore } from "./contract/record-image.ts";
export { notUnderstood, refusedRequest, wrongGroup } from "./contract/refusals.ts";
export { isReplicaFailure } from "./contract/replica-failure.ts";
export { machineVersionOf } from "./contract/versions.ts";
export { explainSmallDate, isTooSmallForDate } from "./date/wrong-clock.ts";
export { DATE_BASE_MS, inLogTime, isDate } from "./date/due-dates.ts";
export { type CommandCodec, createCommandCodec } from "./reducer/command-codec.ts";
export { createCommandCheck, createQueryCheck } from "./reducer/message-checks.ts";
export { checkRoomParameters } from "./reducer/old-logs/room-passing.ts";
export { StateWatches } from "./reducer/state-watches.ts";
export { TimedReducer } from "./reducer/timed-reducer.ts";
export { decodeDueMs, encodeDueMs } from "./reducer/timed-states.ts";
export type { RowMemory } from "./rows/row-table.ts";
export { countSealedValues } from "./state/state-codec.ts";
export type { ActiveMachine } from "./step/active-machines.ts";
export { applyCommand, refuseVersion } from "./step/apply-command.ts";
export { type Verdict, beginCommand, callMachine, isSkip, judgePart } from "./step/call.ts";
export { advanceFor } from "./step/clock-step.ts";
export { decodeCommand, decodeGuarded } from "./step/command-decoding.ts";
export { rowsOf } from "./step/prefetch.ts";
export type { InnerCommand, Step, SystemMachine } from "./step/step.ts";
export {
  checksumOf,
  type FirstCall,
  type FirstCalls,
  idempotentAddress,
  type IdempotentCall,
  isIdempotentAddress,
  KEYS_KEPT_MS,
  plainCommandOf,
  withSortedFields,
} from "./contract/idempotent-call.ts";
export {
  describeStop,
  type MachineStop,
  type MachineStops,
  machineStopped,
  NO_KEEPER,
  STOP_CAUSES,
  type StopCause,
  type Suspect,
  VERDICTS,
} from "./contract/stops.ts";
export { describeGroupStop, type GroupStop, groupStopError } from "./contract/stop-reports.ts";
export { machineOfStoppedAddress, stoppedAddress } from "./contract/stopped-address.ts";
export { orderActivation, type StopOrder } from "./stops/orders.ts";
export type { Opinion, ReleaseVersion, Review, ReviewedCommand, Reviewer, ReviewTime } from "./contract/review.ts";
export { beginRestore, guardMachine } from "./step/hand-written.ts";
