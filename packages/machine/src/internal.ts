/** What the other packages of the workspace use. Users cannot import this file. */
export * from "./index.ts";
export * as argument from "./arguments.ts";
export { type ArgumentRule, type Signature } from "./arguments.ts";
export {
  type Batch,
  type BatchCommand,
  decodeBatch,
  encodeBatch,
  MACHINE_ADDRESS_LENGTH_MAX,
  peekBatchLogTimeMs,
} from "./batch.ts";
export { expectBytes, expectInt, expectList, expectNumber, expectObject, expectText, expectTuple } from "./check.ts";
export { createAfter } from "./clock.ts";
export { crc32c } from "./crc32c.ts";
export { describeThrown } from "./describe-thrown.ts";
export { nameRequest } from "./errors.ts";
export { KEY_LENGTH_MAX, KEY_LIST_MAX } from "./keyed/definition.ts";
export { CLOCK_LAG_MS_MAX } from "./lease-clock.ts";
export { IdMap } from "./id-map.ts";
export { LogTimeStamper, nextLogTimeMs } from "./log-time.ts";
export {
  type Conversion,
  type Field,
  type Fields,
  type Kinds,
  listField,
  messageCodec,
  nameField,
  objectField,
  type MemberOfKind,
  unionField,
} from "./message-codec.ts";
export { nameNodes } from "./name-nodes.ts";
export { forwardAbort, onAbort } from "./on-abort.ts";
export { type OwnedPositions, RANGES_MACHINE, rangesMachine, type RangesShape } from "./ranges-machine.ts";
export { raiseRevision } from "./raise-revision.ts";
export { LocalLease, localLeaseMs, DRIFT_DEFAULT } from "./session/local-lease.ts";
export { SESSION_MACHINE } from "./session/command.ts";
export { type ListedSession, SESSION_LIST_MAX, sessionListQuery } from "./session/query.ts";
export { settlementError } from "./settlement-error.ts";
export { DueKeys } from "./sorted/due-keys.ts";
export { compareKeys, createSortedMap, type SortedMap } from "./sorted/sorted-map.ts";
export { decodeTuple, encodeTuple, tupleCodec } from "./tuple-codec.ts";
export { MACHINE_NAME_LENGTH_MAX, machineNameOf } from "./versions.ts";
export { xxh32 } from "./xxh32.ts";
export { findNote, noteActivation } from "./batch.ts";
export type { FrozenMachine } from "./composite.ts";
export {
  type BatchPlace,
  CALL_KINDS,
  CallFailure,
  type CallTracer,
  describeCall,
  type MachineCall,
  nameStep,
} from "./machine-calls.ts";
export {
  type FullKeyedShape,
  type KeyedConvertCommand,
  type KeyedOutdatedAnswer,
  type KeyedOutdatedQuery,
  type KeyedPageQuery,
  withAllQueries,
} from "./keyed/definition.ts";
export type { KeyMemory } from "./keyed/key-memory.ts";
export type { WatchCallOptions } from "./caller.ts";
export { reasonOf } from "./describe-thrown.ts";
export { readWholeImage } from "./record-image.ts";
export { RELEASE } from "./release.ts";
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
  READ_KEYS_MAX,
  TRANSACTION_BYTES_MAX,
  type Verdict,
  type Vote,
} from "./ranges/commands.ts";
export { boundField, nullableField, spanField } from "./ranges/fields.ts";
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
} from "./ranges/queries.ts";
export { fitWrites, pageOfHalves } from "./ranges/receipts.ts";
export { clipReason, reasonInMessage } from "./refuse.ts";
export { encodeTimelineBatch } from "./timeline.ts";
export { earlierAbort, KEY_RESERVED, mayPass, readAbort, RESERVED_WORDS } from "./ranges/aborts.ts";
export { closeOffline } from "./ranges/close-offline.ts";
export type { FeedEvent, FeedRequest } from "./keyed/room-feed.ts";
export { checkRoomEdit, isRoomEdit, type RoomEdit, type RoomEditResult, type RoomRecord } from "./keyed/room-edits.ts";
export { highest, type Ranking, type RankingQuery } from "./keyed/room-ranking.ts";
export { DATE_AHEAD_MS, DATE_MACHINE, DATE_SLACK_MS, dateMachine, type SetDate } from "./date/date-machine.ts";
export { type ApplyCommand, effectsMachine } from "./effects/effects-machine.ts";
export {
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
  routeOf,
} from "./effects/messages.ts";
export { jobCodec, needsOf } from "./reducer/room.ts";
export { concatenate } from "./concatenate.ts";
export { sameBytes } from "./same-bytes.ts";
export { decodeSealed } from "./state/state-codec.ts";
