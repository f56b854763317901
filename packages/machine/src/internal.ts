/** What the other packages of the workspace use. Users cannot import this file. */
export * from "./index.ts";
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
export type { KeyedConvertCommand, KeyedOutdatedAnswer, KeyedOutdatedQuery } from "./keyed/definition.ts";
export type { KeyMemory } from "./keyed/key-memory.ts";
export type { WatchCallOptions } from "./caller.ts";
export { reasonOf } from "./describe-thrown.ts";
export { readWholeImage } from "./record-image.ts";
