/**
 * `quorate/kv`: the state machine of the key-value store, and the typed client behind `q.kv` (docs/guide/keys.md).
 * `kv` puts that client on a connection that you have made with `quorate/client`.
 *
 * @example
 * ```ts
 * import type { Client } from "quorate/client";
 * import { kv } from "quorate/kv";
 *
 * async function claim(client: Client, name: string): Promise<boolean> {
 *   const { swapped } = await kv(client).compareAndSet("owner", null, name);
 *   return swapped;
 * }
 * ```
 * @packageDocumentation
 */

export {
  type KvRange,
  KvEntry,
  type KvReadOptions,
  type LifetimeOptions,
  type PutOptions,
  type RangeOptions,
  type Value,
} from "./client/entry.ts";
export { KvError } from "./client/errors.ts";
export type { FollowedChange, FollowedMap, FollowOptions } from "./client/followed-map.ts";
export type { BoundWriteResult, Kv, KvPage, KvRead, KvStatus, WriteResult } from "./client/kv.ts";
export { kv } from "./client/kv-client.ts";
export type {
  Compared,
  Comparisons,
  Condition,
  ExpectedState,
  Operation,
  OperationResult,
  Operations,
  RangeOperationOptions,
  TransactionResult,
} from "./client/transaction.ts";
export { compare, operation, TransactionBuilder } from "./client/transaction-builder.ts";
export { type KvChange, KvWatch, type KvWatchEvent, type WatchOptions } from "./client/watch.ts";
export type * from "./machine/command.ts";
export { KV_LIMITS, type KvLimits } from "./machine/limits.ts";
export { KV_NAME } from "./machine/machine.ts";
export { kvMachine } from "./store-machine.ts";
export type { WithType } from "./legacy/type-alias.ts";
export * from "./legacy-exports.ts";
