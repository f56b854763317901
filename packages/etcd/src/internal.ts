/**
 * etcd's API: `methods.ts` lists the calls, `calls/` turns them into commands of `kv`, and `node/` has gRPC and JSON.
 *
 * This file is for the other packages of the workspace. Users cannot import this file.
 */
export type { Outlet, Sender } from "./call.ts";
export { EtcdError, isCompacted, Status } from "./errors.ts";
export type { Exchange } from "./exchange.ts";
export { EtcdFace } from "./face.ts";
export { keyToText, textToKey, toKeyRange } from "./keys.ts";
export { ENUMS, type Received, type Sent, withDefaults } from "./messages.ts";
export { type MethodName, METHODS, type RequestName, type ResponseName } from "./methods.ts";
export { ALL_KEYS, type KeyRights } from "./rights.ts";
export type { NodeFacts } from "./store.ts";
