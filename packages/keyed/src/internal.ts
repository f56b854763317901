/**
 * What lets a state be spread over groups. The folders are layers, from the bottom:
 *
 * - `transactions/`: the machine that knows which keys a group owns, and which are reserved.
 * - `effects/`: the outbox of what steps send, and the receipts of what was delivered.
 * - `rooms/`: keyed machines, which have one state for each key.
 *
 * This file is for the other packages of the workspace. Users cannot import this file.
 */
export type { KeyedAskQuery, KeyedMachineDefinition, KeyedShape, KeyedOptions } from "./rooms/definition.ts";
export { keyed } from "./rooms/keyed.ts";
export { KEY_LENGTH_MAX, KEY_LIST_MAX, TIMER_DUE } from "./rooms/definition.ts";
export { type OwnedPositions, RANGES_MACHINE, rangesMachine, type RangesShape } from "./transactions/ranges-machine.ts";
export {
  type FullKeyedShape,
  type KeyedConvertCommand,
  type KeyedOutdatedAnswer,
  type KeyedOutdatedQuery,
  type KeyedPageQuery,
  withAllQueries,
} from "./rooms/definition.ts";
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
} from "./transactions/commands.ts";
export { boundField, nullableField, spanField } from "./transactions/fields.ts";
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
} from "./transactions/queries.ts";
export { fitWrites, pageOfHalves } from "./transactions/receipts.ts";
export { decodeKeyHead, type KeyHead } from "./rooms/key-head.ts";
export { earlierAbort, mayPass, readAbort } from "./transactions/aborts.ts";
export { CALL_MARK, isOlder } from "./transactions/claims.ts";
export { type MachineAccess, SpanIndex } from "./transactions/span-index.ts";
export { HOLD_MS_MAX, isWeak, type TurnRequest, turnRequests, WEAK_MARK } from "./transactions/turn-requests.ts";
export { closeOffline } from "./transactions/close-offline.ts";
export type { FeedEvent, FeedRequest } from "./rooms/room-feed.ts";
export { checkRoomEdit, isRoomEdit, type RoomEdit, type RoomEditResult, type RoomRecord } from "./rooms/room-edits.ts";
export { highest, type Ranking, type RankingQuery } from "./rooms/room-ranking.ts";
export { type ApplyCommand, effectsMachine } from "./effects/effects-machine.ts";
export {
  type Backlog,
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
  innerOfEffect,
} from "./effects/messages.ts";
export { isInLongExchange, waitingLaneOf } from "./effects/next-effects.ts";
export type { AnswerPiece } from "./rooms/answer-pieces.ts";
export {
  isRunRecordPiece,
  isRoomUpload,
  type RunRecordPiece,
  type RoomUpload,
  type RoomUploadResult,
} from "./rooms/room-uploads.ts";
export type { RestartTimers, StoppedTimersAnswer } from "./rooms/definition.ts";
export { keyedBy, keyedCodecs } from "./rooms/keyed.ts";
export type { AppliedRoom, LeaderView } from "./rooms/leader-view.ts";
export type { RangesState } from "./transactions/ranges-state.ts";
export type { EffectsMachine } from "./effects/effects-machine.ts";
export type { RoomMessages, RoomsDefinition } from "./rooms/definition.ts";
export { KeyedMachine } from "./rooms/keyed-machine.ts";
export type { DeployedCode, RoomLogic } from "./rooms/room-logic.ts";
export { ReducerLogic } from "./rooms/reducer-logic.ts";
export { DEPLOYED_RESULTS, type ResultUsage, type StoredResult } from "./rooms/result-rows.ts";
export { channelNameOf, routingKeyOfTarget } from "./effects/channel.ts";
