/** For the other packages of the workspace: users cannot import this file. ../README.md has a map of the package. */
export * from "./index.ts";
export { interruptHolder, JEOPARDY_FRACTION } from "./client/held-lock.ts";
export { isCountedLock, LOCK_WAIT_BOUNDS_MS, LockCounts } from "./machine/counts.ts";
export { countingLockMachine } from "./machine/machine.ts";
