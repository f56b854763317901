/**
 * `quorate/lock`: the state machine of locks, semaphores and elections, and the typed client behind `q.lock`
 * (docs/guide/locks.md). `lock` puts that client on a connection that you have made with `quorate/client`.
 *
 * @example
 * ```ts
 * import type { Client } from "quorate/client";
 * import { lock } from "quorate/lock";
 * import { createNodeClock } from "quorate/log/node";
 *
 * async function print(client: Client): Promise<void> {
 *   const locks = lock(client, createNodeClock());
 *   await locks.withLock("printer", ({ token }) => console.log("the fencing token is", token));
 * }
 * ```
 * @packageDocumentation
 */

export { type Election, election, type Leadership } from "./client/election.ts";
export { Fence, type FenceOptions } from "./client/fence.ts";
export { HeldLock, type HeldLockState } from "./client/held-lock.ts";
export { DELAY_MS_DEFAULT, lock, type LockClientOptions } from "./client/lock.ts";
export type {
  AcquireOptions,
  ForceOptions,
  IfAvailableOptions,
  LockClient,
  LockListing,
} from "./client/lock-client.ts";
export type { ClaimState, LockMode, Want } from "./machine/claim.ts";
export type { ForcedClaim, LockCommand, LockRefusal, LockResult } from "./machine/command.ts";
export type { Leader } from "./machine/election.ts";
export { LOCK_MACHINE, lockMachine, type LockShape } from "./machine/machine.ts";
export type {
  AuditEntry,
  DescribedClaim,
  DescribedLock,
  LockAnswer,
  LockEvent,
  LockQuery,
  LockWatch,
} from "./machine/query.ts";
export type { ClaimStatus } from "./machine/status.ts";
export * from "./legacy-exports.ts";
