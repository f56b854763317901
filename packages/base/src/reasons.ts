/**
 * The only place that derives a reason from the words of a message.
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
  | "bad-record"
  | "leader-busy"
  | "not-a-member";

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
  "leader-busy": {
    code: "BAD_OPTION",
    words: "a membership change is already in progress",
    otherWords: ["does not lead, or is not open yet", "lacks too many entries to take over soon"],
  },
  "not-a-member": {
    code: "BAD_OPTION",
    words: "is not a member",
  },
};

const ENTRIES = Object.entries(REASONS) as readonly [Reason, ReasonEntry][];

export function readReason(code: string, message: string): Reason | null {
  const fits = ({ words, otherWords = [] }: ReasonEntry): boolean =>
    message.includes(words) || otherWords.some((each) => message.includes(each));
  return ENTRIES.find(([, entry]) => entry.code === code && fits(entry))?.[0] ?? null;
}

/** The words of reasons that only Quorate's own code acts on. They reach it in refusals, aborts and stored orders. */
export const INNER_WORDS = {
  "log-ends-earlier": "the log ends before entry",
  "needs-transaction": "the tenant needs a transaction",
  "rows-missing": "the data could not be read from disk in time: try again",
  reserved: "reserved at revision",
  "spreads-leaders": "the leaders are busier than the other nodes",
} as const;

export function hasInnerReason(text: string, reason: keyof typeof INNER_WORDS): boolean {
  return text.includes(INNER_WORDS[reason]);
}

/** Whether a keyspace has refused a transaction over groups for its size. The reason then begins with the code. */
export function isRefusedAsTooLarge(error: { readonly message: string }): boolean {
  return error.message.startsWith("TOO_LARGE");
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

/** Whether an older node cannot decode a request to `machine`. The name tells that from what a user's query has thrown. */
export function isUnknownRequest(error: { readonly code: string; readonly message: string }, machine: string): boolean {
  return error.code === "BAD_COMMAND" && error.message.includes(`"${machine}": it does not understand the request`);
}

/** For standby reports up to 0.7.0, which have no flag. Each of their problems with the arbiter names it. */
export function isAboutArbiter(problem: string): boolean {
  return /\b(?:the|an) arbiter\b/u.test(problem);
}

/** For a status up to 0.7.0, which names its unreachable peers only in these lines. */
export function readUnreachableNode(line: string): number {
  return Number(/^cannot connect to node (\d+) /u.exec(line)?.[1] ?? 0);
}

/** Whether 0.5.0 ran a SQL statement that now has this error, with the clock, random numbers and build of each replica. */
export function isNewSqlRefusal(error: string): boolean {
  return /is not allowed (?:in a plain list|in a call|to use a table)|has the largest rowid/u.test(error);
}
