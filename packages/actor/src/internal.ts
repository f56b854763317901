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
  ACTOR_NAME_RULE,
  ACTOR_RULE,
  KEY_RULE,
} from "./definition.ts";
export { ACTORS_MACHINE, actorsMachine } from "./machine/machine.ts";
export { type CallRequest, REQUEST_BYTES_MAX, requestCodec, replyCodec } from "./messages.ts";
export {
  CHECK_PASS_TOPIC,
  ISSUE_PASS_TOPIC,
  type PassCheck,
  passCheckCodec,
  passCodec,
  type PassRequest,
  passRequestCodec,
  type PassScope,
  type PassVerdict,
  passVerdictCodec,
  serviceOf,
} from "./passes.ts";
export type { WorkerContext } from "./worker/context.ts";
export { Worker } from "./worker/worker.ts";
