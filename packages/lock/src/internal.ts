/**
 * Locks, semaphores and elections: the state machine is in `machine/`, and the typed client in `client/`.
 *
 * This file is for the other packages of the workspace. Users cannot import this file.
 */
export * from "./index.ts";
export { JEOPARDY_FRACTION } from "./client/held-lock.ts";
export { isCountedLock, LOCK_WAIT_BOUNDS_MS, LockCounts } from "./machine/counts.ts";
export { countingLockMachine } from "./machine/machine.ts";
