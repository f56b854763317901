/**
 * The only place that derives the `reason` of an error from the words of its message.
 *
 * Logs store and checksum refusals as words, and frames have no room for a further field: an older peer would close
 * the connection. So the words are how a reason is encoded, and every release looks for them. Never change them.
 */

/** Tells apart errors with the same code. It is stable between releases, and the list grows. */
export type Reason =
  | "key-reserved"
  | "backlog-full"
  | "deploy-behind"
  | "date-unknown"
  | "no-application"
  | "needs-admin"
  | "needs-pause"
  | "code-does-not-load"
  | "older-node"
  | "not-understood"
  | "lock-busy"
  | "lock-held-by-self"
  | "lock-unanswered"
  | "lock-held-too-long"
  | "record-exists"
  | "record-missing"
  | "not-unique"
  | "bad-record";

interface ReasonEntry {
  readonly code: string;
  /** A message with this reason contains them. */
  readonly words: string;
  readonly otherWords?: readonly string[];
}

/** The first entry that fits applies. */
export const REASONS: { readonly [R in Reason]: ReasonEntry } = {
  "key-reserved": {
    code: "OVERLOADED",
    words: "a transaction or a move has reserved the key",
  },
  "backlog-full": {
    code: "REFUSED",
    words: "too many effects wait for delivery. Try again later, or see: quorate effect list",
  },
  "deploy-behind": {
    code: "NOT_ACTIVE",
    words: "this group does not have the deploy of the source yet",
  },
  "date-unknown": {
    code: "NOT_ACTIVE",
    words: "the date is not known yet",
  },
  "no-application": {
    code: "UNKNOWN_MACHINE",
    words: '"quorate.app"',
  },
  "needs-admin": {
    code: "DENIED",
    words: "it needs the role admin",
  },
  "needs-pause": {
    code: "BAD_OPTION",
    words: "was part of transactions or moves",
  },
  "code-does-not-load": {
    code: "BAD_COMMAND",
    words: "the code does not load",
  },
  // Later releases go on with a colon, and say what is wrong.
  "older-node": {
    code: "BAD_COMMAND",
    words: "it does not understand the request.",
  },
  "not-understood": {
    code: "BAD_COMMAND",
    words: "does not understand the",
    otherWords: ["not an empty text", "not all nodes"],
  },
  "lock-busy": {
    code: "DEADLINE",
    words: "the lock is busy",
  },
  "lock-held-by-self": {
    code: "DEADLINE",
    words: "this client holds the lock itself",
  },
  "lock-unanswered": {
    code: "DEADLINE",
    words: "the cluster did not answer about the lock",
  },
  "lock-held-too-long": {
    code: "LOCK_LOST",
    words: "its holder has kept it for longer than holdMsMax",
  },
  "record-exists": {
    code: "REFUSED",
    words: "a record with this key exists already",
  },
  "record-missing": {
    code: "REFUSED",
    words: "there is no record with this key",
  },
  "not-unique": {
    code: "REFUSED",
    words: "the value of a unique index is taken",
  },
  "bad-record": {
    code: "REFUSED",
    words: "what is stored cannot be read",
  },
};

const ENTRIES = Object.entries(REASONS) as readonly [Reason, ReasonEntry][];

export function readReason(code: string, message: string): Reason | null {
  const fits = ({ words, otherWords = [] }: ReasonEntry): boolean =>
    message.includes(words) || otherWords.some((each) => message.includes(each));
  return ENTRIES.find(([, entry]) => entry.code === code && fits(entry))?.[0] ?? null;
}

/** How the text of an order to split a group ends, for each reason. */
export const SPLIT_WORDS = { size: "too large", load: "too busy", tail: "filling up at its end" } as const;

export type SplitReason = keyof typeof SPLIT_WORDS;

/** For orders that were stored before version 3 of the catalog. Null for those of merges and of operators. */
export function readSplitReason(order: { readonly why: string }): SplitReason | null {
  return (Object.keys(SPLIT_WORDS) as SplitReason[]).find((reason) => order.why.endsWith(SPLIT_WORDS[reason])) ?? null;
}

/** Returns the nodes that a note of the planner is about. */
export function readNotedNodes(note: { readonly text: string }): readonly number[] {
  return [...note.text.matchAll(/\bnode (\d+)/gu)].map(([, id]) => Number(id));
}

/** Whether the reason with which a client has closed its connection is that of the first release for a newer frame. */
export function isUnknownFrame(closeReason: string): boolean {
  return /tag \d+ is not known here$/u.test(closeReason);
}
