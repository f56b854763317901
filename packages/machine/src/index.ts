/**
 * `quorate/machine`: the contract between the log and a deterministic state machine, with reducers, codecs and sessions
 * (docs/guide/your-own-machine.md). `compose` joins machines into the one that `quorate/log` runs.
 *
 * @example
 * ```ts
 * import { compose, fromReducer } from "quorate/machine";
 *
 * const counter = fromReducer({
 *   name: "counter",
 *   version: 1,
 *   initial: 0,
 *   apply: (sum, add: number) => [sum + add, sum + add],
 * });
 * export const machine = compose([counter]);
 * ```
 * @packageDocumentation
 */

export type { Activation } from "./contract/batch.ts";
export {
  type Check,
  type Clock,
  type Codec,
  type Code,
  type Refusal,
  type RequestId,
  type Schema,
  type LeaseClock,
  type LiteralHint,
  type Literals,
  type Uninferred,
  cbor,
  decodeCbor,
  encodeCbor,
  type MapBound,
  type MapKey,
  type MapRange,
  PersistentMap,
  type Encodable,
  type RequiresEncodable,
} from "@quorate/base";
export type { Composite, Settlement, SupportedMachine, FrozenMachine, MachineHistory } from "./contract/composite.ts";
export type { ComposeOptions, MachineFault } from "./step/compose-options.ts";
export { compose } from "./compose/compose.ts";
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
} from "./reducer/definition.ts";
export type {
  AnyResult,
  ArgumentOf,
  CommandHandlers,
  NamedMessage,
  NamedMessages,
  NamedParts,
  QueryHandlers,
} from "./reducer/named-types.ts";
export type { CommandVersions, InferredMachine, ReducerArgument } from "./reducer/reducer-argument.ts";
export { DELETE_STATE } from "./reducer/delete-state.ts";
export { fromReducer } from "./reducer/from-reducer.ts";
export {
  type OpenResult,
  type RenewResult,
  type SessionCommand,
  sessionCommands,
  sessionResults,
  type SettleResult,
} from "./session/command.ts";
export type { SessionLimits } from "./session/limits.ts";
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
  Sharding,
} from "./contract/state-machine.ts";
export type {
  AuditCapability,
  EnterKey,
  PostponeFailure,
  SessionCapability,
  ShortageCapability,
  StateHistory,
  TimerCapability,
  UndoCapability,
  UpgradeCapability,
} from "./contract/capabilities.ts";
export type { WatchCallOptions } from "./contract/caller.ts";
export type { KeyMemory } from "./contract/key-memory.ts";
export type { BatchPlace, CallTracer, MachineCall, MachineWork } from "./contract/machine-calls.ts";
export type { Span } from "@quorate/ranges";
export type { Access, Draft, Forward, Measured, OwnedRanges, Shardable } from "./contract/shardable.ts";
export type {
  Participant,
  PlannedCommand,
  ReadCheck,
  Transactional,
  TransactionScope,
} from "./contract/participant.ts";
export type { TimelineStart } from "./compose/timeline.ts";
