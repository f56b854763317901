import { brandClass, type Code, QuorateError } from "@quorate/base";
import type { Refused, RefusalCode } from "../machine/command.ts";

/**
 * Thrown if the key-value store refuses a command or a query. Nothing was changed. A retry fails as
 * well, unless the content of the store has changed.
 */
export class KvError extends QuorateError {
  /** The exact reason. Several reasons share one `code`. */
  readonly refusal: RefusalCode;

  /** @hidden */
  constructor(refusal: RefusalCode, message: string, subject: string, size: number, limit: number) {
    super(toCode(refusal), message, { outcome: "not-applied", detail: { refusal, subject, size, limit } });
    this.name = "KvError";
    this.refusal = refusal;
  }

  static {
    brandClass(this, "KvError");
  }
}

const TOO_LARGE_REFUSALS: ReadonlySet<RefusalCode> = new Set([
  "TOO_LARGE",
  "RESULT_TOO_LARGE",
  "TOO_MANY",
  "STORE_FULL",
]);

function toCode(refusal: RefusalCode): Code {
  if (refusal === "COMPACTED") return "COMPACTED";
  return TOO_LARGE_REFUSALS.has(refusal) ? "TOO_LARGE" : "BAD_COMMAND";
}

/** Converts a refusal by the state machine into the error that the caller receives. */
export function toKvError({ code, subject, size, limit }: Refused): KvError {
  return new KvError(code, describeRefusal(code, subject, size, limit), subject, size, limit);
}

function describeRefusal(refusal: RefusalCode, subject: string, size: number, limit: number): string {
  switch (refusal) {
    case "TOO_LARGE":
      return `${describeKey(subject)} has ${size} bytes, the limit is ${limit}. Store it in parts.`;
    case "RESULT_TOO_LARGE":
      return `The result would have more than ${limit} bytes, so nothing was changed. Do it in several commands, or leave out the values that were there before.`;
    case "TOO_MANY":
      return `${size} ${subject}, the limit is ${limit}. Do it in several commands.`;
    case "STORE_FULL":
      return `${describeKey(subject)} would make the store ${size} bytes, the limit is ${limit}. Delete keys first.`;
    case "KEY_ABSENT":
      return `${describeKey(subject)} is absent, so it has no value to keep. Put one.`;
    case "NOT_A_NUMBER":
      return `${describeKey(subject)} does not hold a decimal number below 2^53. Put one first.`;
    case "OUT_OF_RANGE":
      return `${describeKey(subject)} would pass 2^53. Nothing was added.`;
    case "NO_SESSION":
      return `${describeKey(subject)} cannot be bound to a session: the caller has none that lives. Open a session.`;
    case "COMPACTED":
      return `Revision ${size} can no longer be read, changes up to ${limit} are forgotten. Read the present, or a later revision.`;
  }
}

function describeKey(key: string): string {
  return key === "key" ? "The key" : `The key ${JSON.stringify(key)}`;
}
