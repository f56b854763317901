/**
 * Deployed applications.
 *
 * - `definitions/`: `room`, `table` and `queue`.
 * - `runtime/`: the code that each bundle contains.
 * - `runner/`: runs methods at the leader, and `run-records/` encodes what they did.
 * - `machines/`: store the code, and apply the run records.
 *
 * This file is for the other packages of the workspace. Users cannot import this file.
 */
export { type AppChanges, compareApps, EMPTY_MANIFEST, findRisks, type Risk } from "./compare.ts";
export { cached } from "./definitions/cached.ts";
export { type DeferredQueue, queue, type QueueAddOptions, type QueueDefinition } from "./definitions/queue.ts";
export { addCalls, keyOfRoom, nameRoom, room, splitRoomKey } from "./definitions/room.ts";
export type {
  AnyRoom,
  Deferred,
  QueryContext,
  RoomCalls,
  RoomContext,
  RoomDefinition,
} from "./definitions/room-types.ts";
export { isPlainObject } from "./definitions/checks.ts";
export { boundsOf, MISSING, range, type TableBounds, type TableRange } from "./definitions/markers.ts";
export { checksNothing, type Schema, typed, validate } from "@quorate/base";
export { table, type TableDefinition } from "./definitions/table.ts";
export { appMachine, type AppMachineDefinition, appProtocol } from "./machines/app-machine.ts";
export { TIMER_RETRY_MS } from "./machines/deployed-rooms.ts";
export { type AppAnswer, type AppCall, type AppQuery, checkCall } from "./machines/app-messages.ts";
export {
  type AppNode,
  codeMachine,
  type CodeMachineDefinition,
  findCode,
  type LoadCode,
  type RoomRead,
  roomsOf,
} from "./machines/code-machine.ts";
export {
  APP_MACHINE,
  CODE_BYTES_MAX,
  CODE_MACHINE,
  codeCodecs,
  type CodeCommand,
  type CodeQuery,
  type Deploy,
  DOES_NOT_LOAD,
  RUNNER_MARK,
} from "./machines/code-messages.ts";
export { type AppCode, JOB_ROOMS, type Manifest, type StoredRoom } from "./runtime/contract.ts";
export { loadApp } from "./runtime/load-app.ts";
export { ambient } from "./runtime/ambient.ts";
export {
  baseOf,
  commandOf,
  encodeFailure,
  encodeFiring,
  isDue,
  NO_BYTES,
  runRecordCodec,
  type Setting,
  type StampedRoom,
  withTimerAt,
} from "./run-records/run-record.ts";
export { lockBuiltins, watchBuiltins } from "./runner/builtins.ts";
export { describeOnce, isOnceRunRecord, RESULT_ROWS, resultKeysOf } from "./machines/stored-results.ts";
export { inProcessRunners } from "./runner/in-process.ts";
export type {
  CallAnswer,
  CallTask,
  Firing,
  FromRunner,
  Place,
  ReadAnswer,
  RunnerEnd,
  RunnerLimits,
  StartRunner,
  Step,
} from "./runner/messages.ts";
export { valueOfRead } from "./runner/read-answer.ts";
export { requireDate } from "./runner/room-calls.ts";
export { runTasks } from "./runner/run-tasks.ts";
export { type Loss, Runner } from "./runner/runner.ts";
