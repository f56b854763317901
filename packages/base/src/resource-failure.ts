import { QuorateError } from "./errors.ts";
import { reasonOf } from "./describe-thrown.ts";

/**
 * Matches the error messages of JavaScript engines when memory or stack runs out. These errors halt
 * the replica. So does a full `Map` or `Set`: in V8, its capacity also depends on how many entries
 * this process has deleted.
 *
 * It must not match errors about fixed limits, such as the maximum length of a string. Such an
 * error occurs on every replica, so it only makes the command fail, with `MACHINE_FAULT`.
 */
const EXHAUSTION_MESSAGES = /call stack|too much recursion|allocation failed|out of memory|maximum size exceeded/i;
/** How many wrapped errors (`cause`) are searched. */
const CAUSES_MAX = 8;

/**
 * Returns whether `error` means that the process ran out of memory or stack. Another replica may
 * succeed with the same command, so such an error must never become the result of a command.
 */
export function isResourceFailure(error: unknown): boolean {
  try {
    return hasExhaustedCause(error);
  } catch {
    // A machine can throw anything, also an object whose getters throw. The engine's own errors are plain.
    return false;
  }
}

function hasExhaustedCause(error: unknown): boolean {
  let cause = error;
  for (let depth = 0; depth < CAUSES_MAX && cause instanceof Error; depth++) {
    const isNative = cause instanceof RangeError || cause.name === "InternalError";
    if (isNative && EXHAUSTION_MESSAGES.test(cause.message)) return true;
    ({ cause } = cause);
  }
  return cause instanceof QuorateError && cause.code === "OUT_OF_RESOURCES";
}

/** Returns the error for a process that could not restore `machine` from a snapshot that may well be intact. */
export function outOfResources(machine: string, cause: unknown): QuorateError {
  const words = isResourceFailure(cause)
    ? `Machine "${machine}" ran out of memory or stack while it read a snapshot. Start the node again with more of it.`
    : `Machine "${machine}" failed on this node while it read a snapshot: ${reasonOf(cause)}. Remove the cause, and start the node again.`;
  return new QuorateError("OUT_OF_RESOURCES", words, { outcome: "not-applied", detail: { machine }, cause });
}

/** Returns an error that a replica handles like a lack of stack, because another one may not meet it. */
export function resourceFailure(what: string, cause?: unknown): RangeError {
  return new RangeError(`${what}. This counts as an exhausted call stack`, { cause });
}
