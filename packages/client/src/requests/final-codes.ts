import { type Code, codes } from "@quorate/base";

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
  "BURNT",
  "RELEASED",
  "SESSION_ENDED",
]);

const KNOWN_CODES: ReadonlySet<string> = new Set(codes.map(({ code }) => code));

/** Returns the code if this program knows it, else null. A newer replica may send new codes. */
export function parseCode(code: string): Code | null {
  return KNOWN_CODES.has(code) ? (code as Code) : null;
}
