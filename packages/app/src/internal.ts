/** What the other packages of the workspace use. Users cannot import this file. */
export { type AppChanges, compareApps, EMPTY_MANIFEST } from "./compare.ts";
export { type DeferredQueue, queue, type QueueAddOptions, type QueueDefinition } from "./definitions/queue.ts";
export { addCalls, ASYNC_GUARD, keyOfRoom, nameRoom, room, splitRoomKey } from "./definitions/room.ts";
export type {
  AnyRoom,
  Deferred,
  QueryContext,
  RoomCalls,
  RoomContext,
  RoomDefinition,
} from "./definitions/room-types.ts";
export { type Schema, typed, validate } from "./definitions/schema.ts";
export { table, type TableDefinition } from "./definitions/table.ts";
export {
  type AppAnswer,
  type AppCall,
  appMachine,
  type AppMachineDefinition,
  type AppQuery,
} from "./machines/app-machine.ts";
export { codeMachine, type CodeMachineDefinition, type LoadCode } from "./machines/code-machine.ts";
export {
  APP_MACHINE,
  CODE_BYTES_MAX,
  CODE_MACHINE,
  codeCodecs,
  type CodeCommand,
  type CodeQuery,
  type Deploy,
  DOES_NOT_LOAD,
} from "./machines/code-messages.ts";
export { type AppCode, JOB_ROOMS, type Manifest, type StoredRoom } from "./runtime/contract.ts";
export { loadApp } from "./runtime/load-app.ts";
