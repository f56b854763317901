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
  | "record-exists"
  | "record-missing"
  | "not-unique"
  | "bad-record";

interface ReasonEntry {
  readonly code: string;
  /** A message with this reason contains them. */
  readonly words: string;
  readonly otherWords?: readonly string[];
  readonly meaning: string;
}

/** The first entry that fits applies. */
export const REASONS: { readonly [R in Reason]: ReasonEntry } = {
  "key-reserved": {
    code: "OVERLOADED",
    words: "a transaction or a move has reserved the key",
    meaning: "A transaction or a move holds the key. The client waits for it by itself.",
  },
  "backlog-full": {
    code: "REFUSED",
    words: "too many effects wait for delivery. Try again later, or see: quorate effect list",
    meaning: "The room's effects have piled up. Its own code has not refused the call.",
  },
  "deploy-behind": {
    code: "NOT_ACTIVE",
    words: "this group does not have the deploy of the source yet",
    meaning: "A call or a room comes from a group that has a newer deploy.",
  },
  "date-unknown": {
    code: "NOT_ACTIVE",
    words: "the date is not known yet",
    meaning: "The group has no date: the clocks of a majority have never agreed, or an upgrade is not complete.",
  },
  "no-application": {
    code: "UNKNOWN_MACHINE",
    words: '"quorate.app"',
    meaning: "The nodes take no deploys, so there are no rooms with methods.",
  },
  "needs-admin": {
    code: "DENIED",
    words: "it needs the role admin",
    meaning: "The request needs a token with the role admin.",
  },
  "needs-pause": {
    code: "BAD_OPTION",
    words: "was part of transactions or moves",
    meaning: "A group can only be saved while transactions pause. A backup then pauses them by itself.",
  },
  "code-does-not-load": {
    code: "BAD_COMMAND",
    words: "the code does not load",
    meaning: "A node cannot load the bundle of a deploy.",
  },
  // Later releases go on with a colon, and say what is wrong.
  "older-node": {
    code: "BAD_COMMAND",
    words: "it does not understand the request.",
    meaning: "A node of release 0.1.0 does not know the query.",
  },
  "not-understood": {
    code: "BAD_COMMAND",
    words: "does not understand the",
    otherWords: ["not an empty text", "not all nodes"],
    meaning: "The machine cannot decode the request, or not all nodes run a release that can.",
  },
  "lock-busy": {
    code: "DEADLINE",
    words: "the lock is busy",
    meaning: "Another client holds the lock or is ahead in its queue, or a lock delay is running.",
  },
  "lock-held-by-self": {
    code: "DEADLINE",
    words: "this client holds the lock itself",
    meaning: "The client has waited for a lock that it holds. Locks are not re-entrant.",
  },
  "lock-unanswered": {
    code: "DEADLINE",
    words: "the cluster did not answer about the lock",
    meaning: "The cluster is unreachable, has no leader, or is too slow. The lock may be free.",
  },
  "record-exists": {
    code: "REFUSED",
    words: "a record with this key exists already",
    meaning: "`insert` has found a record with its key.",
  },
  "record-missing": {
    code: "REFUSED",
    words: "there is no record with this key",
    meaning: "`update` has found no record with its key.",
  },
  "not-unique": {
    code: "REFUSED",
    words: "the value of a unique index is taken",
    meaning: "Another record of the tenant has the same values in a unique index.",
  },
  "bad-record": {
    code: "REFUSED",
    words: "what is stored cannot be read",
    meaning: "A raw write has left something else than a record in a table, or a migration has failed.",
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
