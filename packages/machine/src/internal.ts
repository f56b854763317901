/**
 * State machines, and the way of a command through them. The folders are layers, from the bottom:
 *
 * - `rows/`: the memtable of keys that may be on disk.
 * - `contract/`: what a machine must do, and the rules of each log version.
 * - `session/`: sessions, by which each request is applied once.
 * - `step/`: applies a batch. It knows no machine by name.
 * - `system/`: the machines of dates, effects and transactions.
 * - `rooms/`: reducers, and one state for each key.
 * - `compose/`: the whole state of a log, its upgrades and its image.
 *
 * This file is for the other packages of the workspace. Users cannot import this file.
 */
export * from "./index.ts";
export type { PositionRange } from "@quorate/ranges";
export type { Caller, CallOptions, ReadLevel, ReadOptions, Reply, SessionLease, Settled } from "./contract/caller.ts";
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
export type { KeyedAskQuery, KeyedMachineDefinition, KeyedShape, KeyedOptions } from "./rooms/keyed/definition.ts";
export { keyed } from "./rooms/keyed/keyed.ts";
export type { DeclaredReplies, IfReplying, Replying, ReplyTo, WithReply } from "./rooms/reducer/replies.ts";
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
export { KEY_LENGTH_MAX, KEY_LIST_MAX, TIMER_DUE } from "./rooms/keyed/definition.ts";
export { defaultTimeoutOf, setDefaultTimeout } from "./contract/default-timeout.ts";
export { LogTimeStamper, nextLogTimeMs } from "./contract/log-time.ts";
export {
  type OwnedPositions,
  RANGES_MACHINE,
  rangesMachine,
  type RangesShape,
} from "./system/transactions/ranges-machine.ts";
export { changeReducerState } from "./compose/change-state.ts";
export { lostImage, machinesInImage, raiseRevision } from "./compose/raise-revision.ts";
export { LocalLease, localLeaseMs, DRIFT_DEFAULT } from "./session/local-lease.ts";
export { ORDERED_SESSION_OFFSET, SESSION_MACHINE } from "./session/command.ts";
export { type ListedSession, SESSION_LIST_MAX, sessionListQuery } from "./session/query.ts";
export { appliedError, settlementError } from "./contract/settlement-error.ts";
export { MACHINE_NAME_LENGTH_MAX, machineNameOf } from "./contract/versions.ts";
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
export {
  type FullKeyedShape,
  type KeyedConvertCommand,
  type KeyedOutdatedAnswer,
  type KeyedOutdatedQuery,
  type KeyedPageQuery,
  withAllQueries,
} from "./rooms/keyed/definition.ts";
export type { KeyMemory } from "./rooms/keyed/key-memory.ts";
export {
  CALL_OPTIONS,
  callOptionsOf,
  NEEDED_REVISION,
  READ_OPTIONS,
  readOptionsOf,
  type RevisionReadOptions,
} from "./contract/call-options.ts";
export type { WatchCallOptions } from "./contract/caller.ts";
export { corruptImage, readWholeImage } from "./contract/record-image.ts";
export {
  type Abort,
  type AbortCause,
  type Attempt,
  ATTEMPTS_SINCE,
  type Claimant,
  COMMIT_ADDRESS,
  type CommitRequest,
  commitRequests,
  type GroupParts,
  type GroupWrites,
  type HalfTransaction,
  type MachineSpan,
  type Part,
  type PartResult,
  PARTS_MAX,
  PATIENCE_MS_MAX,
  PATIENCE_MS_MIN,
  RANGES_ADDRESS,
  type RangesCommand,
  rangesCommands,
  type RangesResult,
  rangesResults,
  hasParts,
  innerOfTransaction,
  mayHaveParts,
  peekParticipantStep,
  READ_KEYS_MAX,
  TRANSACTION_BYTES_MAX,
  type Verdict,
  type Vote,
} from "./system/transactions/commands.ts";
export { boundField, nullableField, spanField } from "./system/transactions/fields.ts";
export {
  decodeReport,
  type KeptOutcome,
  type KeptSlice,
  type OpenIntent,
  type Place,
  rangesQueries,
  type RangesQuery,
  type RangesReport,
  type Receipt,
  type ReceiptMark,
  type Releasable,
} from "./system/transactions/queries.ts";
export { fitWrites, pageOfHalves } from "./system/transactions/receipts.ts";
export {
  clipReason,
  findRefusal,
  findUnreadiness,
  notReady,
  reasonInMessage,
  refusedError,
  STALE,
} from "./contract/refuse.ts";
export type { LocalReducer } from "./rooms/reducer/local-reducer.ts";
export { machinesOf } from "./compose/compose.ts";
export type { ActiveMachines } from "./step/active-machines.ts";
export { decodeKeyHead, type KeyHead } from "./rooms/keyed/key-head.ts";
export { encodeTimelineBatch, readTimelineStart, REVISION_JUMP, TIMELINE_ACTIVATION } from "./compose/timeline.ts";
export { earlierAbort, mayPass, readAbort } from "./system/transactions/aborts.ts";
export { CALL_MARK, isOlder } from "./system/transactions/claims.ts";
export { type MachineAccess, SpanIndex } from "./system/transactions/span-index.ts";
export { HOLD_MS_MAX, isWeak, type TurnRequest, turnRequests, WEAK_MARK } from "./system/transactions/turn-requests.ts";
export { closeOffline } from "./system/transactions/close-offline.ts";
export type { FeedEvent, FeedRequest } from "./rooms/keyed/room-feed.ts";
export {
  checkRoomEdit,
  isRoomEdit,
  mayHaveEmptyKey,
  type RoomEdit,
  type RoomEditResult,
  type RoomRecord,
} from "./rooms/keyed/room-edits.ts";
export { highest, type Ranking, type RankingQuery } from "./rooms/keyed/room-ranking.ts";
export { DATE_AHEAD_MS, DATE_MACHINE, DATE_SLACK_MS, dateMachine, type SetDate } from "./system/date/date-machine.ts";
export { type ApplyCommand, effectsMachine } from "./system/effects/effects-machine.ts";
export {
  type Backlog,
  BACKLOG_FULL,
  effectsAddress,
  matchesRoute,
  type NextQuery,
  type RoutePattern,
  type TargetSpan,
  type Delivery,
  type EffectId,
  EFFECTS_MACHINE,
  type EffectsAnswer,
  effectsAnswers,
  type EffectsCommand,
  effectsCommands,
  effectsQueries,
  type EffectsQuery,
  type EffectsResult,
  effectsResults,
  type Failure,
  type PendingEffect,
  QUEUE,
  innerOfEffect,
  routeOf,
} from "./system/effects/messages.ts";
export { isInLongExchange, waitingLaneOf } from "./system/effects/next-effects.ts";
export { CALL_EFFECTS_MAX, CallRoom, EFFECT_BYTES_MAX, jobCodec, needsOf } from "./rooms/reducer/room.ts";
export { decodeSealed, decodeSealedItems, encodeSealed } from "./rooms/state/state-codec.ts";
export { Chunked, ContainerBuilder, containerKindOf, expand, trimSharedChunks } from "./rooms/state/chunked.ts";
export { decodeChunked, encodeChunked } from "./rooms/state/chunked-codec.ts";
export { ChunkedEdit } from "./rooms/state/chunked-edit.ts";
export type { AnswerPiece } from "./rooms/keyed/answer-pieces.ts";
export {
  isOutcomePiece,
  isRoomUpload,
  type OutcomePiece,
  type RoomUpload,
  type RoomUploadResult,
} from "./rooms/keyed/room-uploads.ts";
export type { RestartTimers, StoppedTimersAnswer } from "./rooms/keyed/definition.ts";
export { addressOf } from "./contract/versions.ts";
export { decodeReducerImage } from "./rooms/reducer/reducer-image.ts";
export { keyedBy, keyedCodecs } from "./rooms/keyed/keyed.ts";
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
export { SEALED_STATES } from "./rooms/state/state-rules.ts";
export type { AppliedRoom, LeaderView } from "./rooms/keyed/leader-view.ts";
export type { Preparing } from "./contract/shardable.ts";
export type { Wake } from "./contract/wake.ts";
export { findSettledNumber } from "./session/command.ts";
export { findWorkPhase, isUrgent } from "./compose/urgent.ts";
export { rulesOf } from "./contract/log-rules.ts";
export { KEY_RESERVED, notReadyError, RESERVED_WORDS } from "./contract/refuse.ts";
export { type ExtendedDefinition, hasImmutableStates, type LogServices } from "./contract/extensions.ts";
export type { RangesState } from "./system/transactions/ranges-state.ts";
export type { EffectsMachine } from "./system/effects/effects-machine.ts";
export type { RoomMessages, RoomsDefinition } from "./rooms/keyed/definition.ts";
export { KeyedMachine } from "./rooms/keyed/keyed-machine.ts";
export type { DeployedCode, RoomLogic } from "./rooms/logic/room-logic.ts";
export { keyBeside, POSTPONED_MS, type SideRow, type TimedState, TimedStates } from "./rooms/logic/timed-states.ts";
export { ReducerLogic } from "./rooms/reducer/reducer-logic.ts";
export { dueMsOfDate } from "./system/date/due-dates.ts";
export type { AnyReducerDefinition } from "./rooms/reducer/definition.ts";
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
