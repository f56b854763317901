import { QuorateError } from "@quorate/base";

/**
 * Whether a group has refused a well-formed command, because the version of its log is too low for it. With manual
 * upgrades, that lasts until an operator activates the new version.
 */
export function isInactiveCommand(error: unknown): boolean {
  return hasCode(error, "BAD_COMMAND");
}

export function hasCode(error: unknown, ...codes: readonly QuorateError["code"][]): boolean {
  return error instanceof QuorateError && error.outcome === "not-applied" && codes.includes(error.code);
}
