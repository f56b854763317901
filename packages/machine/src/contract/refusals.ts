import { describeThrown, errorWithReason, QuorateError, reasonOf, reasonOfUnknown } from "@quorate/base";

/** Returns the error for a query to a machine that the log does not have, or does not have yet. */
export function noMachine(machine: string, known: readonly string[]): QuorateError {
  if (known.length === 0) {
    const words = `The log has not begun, so machine "${machine}" cannot answer yet. The log begins once a majority of the nodes runs. Ask again.`;
    return new QuorateError("NOT_FORMED", words, { outcome: "not-applied", detail: { machine } });
  }
  const words = `No machine "${machine}" is part of this log, which has only ${known.join(", ")}.`;
  return new QuorateError("UNKNOWN_MACHINE", words, {
    outcome: "not-applied",
    detail: { machine },
    reason: reasonOfUnknown(machine),
  });
}

/**
 * Decodes a query or a watch request by calling `decode`. If `decode` throws, the machine does not
 * understand the request, and this function throws `BAD_COMMAND`.
 */
export function decodeRequest<T>(machine: string, decode: () => T): T {
  try {
    return decode();
  } catch (cause) {
    throw notUnderstood(machine, `it does not understand the request: ${reasonOf(cause)}`, cause);
  }
}

/** Returns the error for a request that `machine` cannot answer. */
export function refusedRequest(machine: string, what: string, cause?: unknown): QuorateError {
  return new QuorateError("BAD_COMMAND", `Machine "${machine}": ${what}.`, {
    outcome: "not-applied",
    detail: { machine },
    cause,
  });
}

/** Like `refusedRequest`, for a request that the machine cannot decode, or does not know in the version in force. */
export function notUnderstood(machine: string, what: string, cause?: unknown): QuorateError {
  return errorWithReason("not-understood", `Machine "${machine}": ${what}.`, { detail: { machine }, cause });
}

/** Returns the error for a query or watch of a key that another group owns. */
export function wrongGroup(machine: string): QuorateError {
  const words = `Machine "${machine}": another group owns this key. Ask the group that a newer map of the groups names.`;
  return new QuorateError("WRONG_GROUP", words, { outcome: "not-applied", detail: { machine } });
}

/** Returns the error for a snapshot that `machine` cannot write. The machine continues to run. */
export function unencodableState(machine: string, cause: unknown): QuorateError {
  const words =
    `Machine "${machine}" threw while it encoded its state for a snapshot: ${describeThrown(cause)}. The node keeps serving, but its log grows and restarts take ` +
    `longer until a snapshot succeeds. Correct the machine, and start the corrected release.`;
  return new QuorateError("MACHINE_FAULT", words, { outcome: "not-applied", detail: { machine }, cause });
}

/** Returns the error for a machine whose initial state cannot be created or encoded. */
export function unusableMachine(machine: string, cause: unknown): QuorateError {
  const words = `Composing machines: "${machine}" threw while it created and encoded its initial state: ${describeThrown(cause)}. Correct the machine.`;
  return new QuorateError("BAD_OPTION", words, { outcome: "not-applied", detail: { machine }, cause });
}
