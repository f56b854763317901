/** How a client notices that a group does not know a command yet. */
import { QuorateError } from "@quorate/base";

/** After a group has not understood the command, it is not tried for this long. */
export const UPGRADE_PAUSE_MS = 5_000;

/** A node with tokens takes a command that it cannot decode for that of an administrator. */
export function isUnknownCommand(error: unknown): boolean {
  return (
    hasCode(error, "BAD_COMMAND") || (hasCode(error, "DENIED") && (error as QuorateError).reason === "needs-admin")
  );
}

export function hasCode(error: unknown, ...codes: readonly QuorateError["code"][]): boolean {
  return error instanceof QuorateError && error.outcome === "not-applied" && codes.includes(error.code);
}
