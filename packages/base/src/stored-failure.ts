/**
 * Decodes the failures that logs store into fields. Code behind this boundary branches on those, never on words.
 *
 * A log stores a failed command or an abort as a code and a text. Replicas checksum that text, and deployed bundles of
 * earlier releases produce it, so the words in this file never change.
 */
import { type InnerReason, type Reason, reasonOfUnknown } from "./reasons.ts";
import { type RefusalFields, splitRefusal } from "./refusal-fields.ts";

/** How the text of a failure begins, for each reason that a log can store. */
export const STORED_WORDS = {
  "key-reserved": "a transaction or a move has reserved the key",
  "backlog-full": "too many effects wait for delivery. Try again later, or see: quorate effect list",
  "deploy-behind": "this group does not have the deploy of the source yet",
  "date-unknown": "the date is not known yet",
  "not-unique": "the value of a unique index is taken",
  "backup-pause": "the group is paused for a backup",
  "cursor-moved": "the log has taken other effects of this group meanwhile",
  "log-ends-earlier": "the log ends before entry",
  "no-version": "the command needs version Infinity",
  "needs-transaction": "the tenant needs a transaction",
  reserved: "reserved at revision",
  "part-too-large": "TOO_LARGE",
} as const;

/** What a log stores for a command that its machine cannot decode. */
export const NOT_UNDERSTOOD = "the machine does not understand the command";

/** What a log stores if an idempotency key comes again with another command. */
export const REUSED_KEY = {
  machine:
    "an earlier call with this idempotencyKey had another command. Repeat it unchanged, or use a new key for a new call",
  room: "an earlier call with this idempotencyKey was applied with another argument. Repeat it unchanged, or use a new key for a new call",
} as const;

/** Why a machine does not decode a command that the version of its log lacks. */
export const NEEDS_NEWER_LOG = "not all nodes run a release of Quorate that knows it";

/** How a keyspace names a record. Users' names and keys are quoted, so they cannot pass for the words that follow. */
const RECORD = /^table "[^"]*", tenant "(?:[^"\\]|\\.)*", key (?:"(?:[^"\\]|\\.)*"|[^\s"]+): /u;

/** What a failure says besides its code. */
export interface FailureFields {
  readonly reason: Reason | null;
  readonly innerReason: InnerReason | null;
  /** Null unless a machine has refused. */
  readonly refusal: RefusalFields | null;
}

/** The `detail` of `MACHINE_STOPPED`: the machine, and the revisions whose results are in doubt. */
export type StopDetail = { readonly machine: string; readonly revisionFrom: number; readonly revisionTo: number };

/**
 * Only Quorate's own text has a reason, so a user's refusal that quotes some of its words has none.
 *
 * @param code - the code of a stored result, or the cause of an abort.
 */
export function decodeStoredFailure(code: string, text: string): FailureFields {
  return {
    reason: readReason(code, text),
    innerReason: readInnerReason(code, text),
    refusal: code === "REFUSED" ? splitRefusal(text) : null,
  };
}

function findOpening<R extends keyof typeof STORED_WORDS>(text: string, ...reasons: readonly R[]): R | null {
  return reasons.find((reason) => text.startsWith(STORED_WORDS[reason])) ?? null;
}

function readReason(code: string, text: string): Reason | null {
  switch (code) {
    case "OVERLOADED":
      return findOpening(text, "key-reserved");
    case "NOT_ACTIVE":
      return findOpening(text, "deploy-behind", "date-unknown");
    case "BAD_COMMAND":
      return text === NOT_UNDERSTOOD || text === NEEDS_NEWER_LOG ? "not-understood" : null;
    case "UNKNOWN_MACHINE":
      return reasonOfUnknown(/ machine "([^"]*)"$/u.exec(text)?.[1] ?? "");
    case "REFUSED": {
      const record = RECORD.exec(text);
      if (record !== null) return findOpening(text.slice(record[0].length), "not-unique");
      if (text === REUSED_KEY.machine || text === REUSED_KEY.room) return "key-reused";
      return text === STORED_WORDS["backlog-full"] ? "backlog-full" : null;
    }
    default:
      return null;
  }
}

/** Returns the `detail` of a stored `MACHINE_STOPPED`, whose text is that of `describeStop`; null for any other failure. */
export function decodeStoredStop(code: string, text: string): StopDetail | null {
  if (code !== "MACHINE_STOPPED") return null;
  const match = /^machine "(.*)" is stopped, .* from revision (\d+) to (\d+) /su.exec(text);
  return match && { machine: match[1]!, revisionFrom: Number(match[2]), revisionTo: Number(match[3]) };
}

/** The part of `decodeStoredFailure` that frames of 0.9.0 lack. */
export function readInnerReason(code: string, text: string): InnerReason | null {
  switch (code) {
    case "NOT_ACTIVE":
      return findOpening(text, "backup-pause", "no-version");
    case "REFUSED":
      return findOpening(text, "cursor-moved", "log-ends-earlier", "needs-transaction", "part-too-large");
    case "blocked":
      return findOpening(text, "reserved");
    default:
      return null;
  }
}
