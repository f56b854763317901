/** Sends the command for a machine with its idempotency key (rule 70). */
import { encodeTuple, QuorateError } from "@quorate/base";
import { checksumOf } from "@quorate/machine";
import { storedKeyOf, USABLE_KEY } from "./app/idempotency-key.ts";

/**
 * Returns the bytes of a call with a key.
 *
 * @param sortedCommand - `command` with the fields of all objects in order.
 * @throws QuorateError `BAD_OPTION` if `given` identifies no request.
 */
export function encodeWithKey(
  machine: string,
  given: unknown,
  command: Uint8Array,
  sortedCommand: Uint8Array,
): Uint8Array {
  const key = storedKeyOf(given);
  if (key !== null) return encodeTuple([key, checksumOf(sortedCommand), command]);
  const message = `A call to machine "${machine}": idempotencyKey must be ${USABLE_KEY}. For a call without a key, pass undefined. Nothing was sent.`;
  throw new QuorateError("BAD_OPTION", message, { outcome: "not-applied", detail: { argument: "options" } });
}

/** A log that takes no keys yet finds no version in the address. */
export function explainOldLog(error: unknown, machine: string): never {
  if (!(error instanceof QuorateError) || error.code !== "NOT_ACTIVE" || error.innerReason !== "no-version")
    throw error;
  const message =
    `A call to machine "${machine}" with an idempotencyKey needs a version of the log that is not in force yet. ` +
    "Complete the upgrade of all nodes (see: quorate upgrade status), and repeat the call.";
  throw new QuorateError("NOT_ACTIVE", message, {
    outcome: error.outcome,
    detail: error.detail,
    request: error.request,
    cause: error,
  });
}
