import { type Code, isCode } from "@quorate/base";

/** Error codes after which a retry is useless. */
export const FINAL_CODES: ReadonlySet<Code> = new Set<Code>([
  "TOO_LARGE",
  "BAD_COMMAND",
  "UNKNOWN_MACHINE",
  "DENIED",
  "WRONG_CLUSTER",
  "WRONG_GROUP",
  "COMPACTED",
  "DISK_FULL",
  "MEMORY_FULL",
  "MACHINE_FAULT",
  "REFUSED",
  "MACHINE_STOPPED",
  "BURNT",
  "RELEASED",
  "SESSION_ENDED",
]);

/** Returns the code if this program knows it, else null. A newer replica may send new codes. */
export function parseCode(code: string): Code | null {
  return isCode(code) ? code : null;
}
