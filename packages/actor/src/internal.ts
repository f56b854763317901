/**
 * Actors: the state machine that stores them, their worker, and their caller.
 *
 * This file is for the other packages of the workspace. Users cannot import this file.
 */
export { ActorCaller, type ActorCallerParts, CALL_TIMEOUT_MS, type Send, type WorkerList } from "./caller.ts";
export {
  actor,
  type ActorContext,
  type ActorDefinition,
  type ActorFunctions,
  type AnyActor,
  type HandleContext,
  ACTOR_RULE,
  KEY_RULE,
} from "./definition.ts";
export { ACTORS_MACHINE, actorsMachine } from "./machine/machine.ts";
export { type CallRequest, REQUEST_BYTES_MAX, requestCodec, replyCodec } from "./messages.ts";
export type { WorkerContext } from "./worker/context.ts";
export { Worker } from "./worker/worker.ts";
