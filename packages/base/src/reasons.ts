/**
 * The reasons of errors, and the only place that derives one from stored words.
 *
 * Whoever creates an error gives it its reason, and frames carry that as a field. But logs store and checksum refusals
 * as words, and clients of 0.8.0 look for the words in each message. So never change them.
 */
/** Tells apart errors with the same code. It is stable between releases, and the list grows. */
export type Reason =
  | "key-reserved"
  | "backlog-full"
  | "key-reused"
  | "deploy-behind"
  | "date-unknown"
  | "no-application"
  | "needs-admin"
  | "needs-pause"
  | "code-does-not-load"
  | "not-understood"
  | "lock-busy"
  | "lock-held-by-self"
  | "lock-unanswered"
  | "lock-held-too-long"
  | "lock-revoked"
  | "lock-not-confirmed"
  | "lock-session-ended"
  | "lock-client-closing"
  | "lease-ended"
  | "record-exists"
  | "record-missing"
  | "not-unique"
  | "bad-record"
  | "leader-busy"
  | "not-a-member";

interface ReasonEntry {
  readonly code:
    | "OVERLOADED"
    | "REFUSED"
    | "NOT_ACTIVE"
    | "UNKNOWN_MACHINE"
    | "DENIED"
    | "BAD_OPTION"
    | "BAD_COMMAND"
    | "DEADLINE"
    | "LOCK_LOST";
  /** A message with this reason contains them. */
  readonly words: string;
}

export const REASONS: { readonly [R in Reason]: ReasonEntry } = {
  "key-reserved": {
    code: "OVERLOADED",
    words: "a transaction or a move has reserved the key",
  },
  "backlog-full": {
    code: "REFUSED",
    words: "too many effects wait for delivery. Try again later, or see: quorate effect list",
  },
  "key-reused": {
    code: "REFUSED",
    words: "Repeat it unchanged, or use a new key",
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
  "not-understood": {
    code: "BAD_COMMAND",
    words: "does not understand the",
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
  "lock-revoked": {
    code: "LOCK_LOST",
    words: "it was revoked",
  },
  "lock-not-confirmed": {
    code: "LOCK_LOST",
    words: "the log did not confirm it in time",
  },
  "lock-session-ended": {
    code: "LOCK_LOST",
    words: "its session is over",
  },
  "lock-client-closing": {
    code: "LOCK_LOST",
    words: "its client is closing",
  },
  "lease-ended": {
    code: "LOCK_LOST",
    words: "its lease has expired, or was released",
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
  },
  "not-a-member": {
    code: "BAD_OPTION",
    words: "is not a member",
  },
};

/** In the message of a `REFUSED` error, the text of the refusal follows these words. Error frames carry no `detail`. */
export const REFUSAL_MARK = "the machine refused it: ";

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

/**
 * Returns the reason of a stored result, or of the part of a transaction. Only Quorate's own text has one, so a user's
 * refusal that quotes some of its words has none.
 */
export function readStoredReason(code: string, text: string): Reason | null {
  const ifBegins = (reason: Reason, start = 0): Reason | null =>
    text.startsWith(REASONS[reason].words, start) ? reason : null;
  switch (code) {
    case "OVERLOADED":
      return ifBegins("key-reserved");
    case "NOT_ACTIVE":
      return ifBegins("deploy-behind") ?? ifBegins("date-unknown");
    case "BAD_COMMAND":
      return text === NOT_UNDERSTOOD || text === NEEDS_NEWER_LOG ? "not-understood" : null;
    case "UNKNOWN_MACHINE":
      return text.endsWith(` machine ${REASONS["no-application"].words}`) ? "no-application" : null;
    case "REFUSED": {
      const record = RECORD.exec(text);
      if (record !== null) return ifBegins("not-unique", record[0].length);
      if (text === REUSED_KEY.machine || text === REUSED_KEY.room) return "key-reused";
      return text === REASONS["backlog-full"].words ? "backlog-full" : null;
    }
    default:
      return null;
  }
}

/** Returns the reason of an `UNKNOWN_MACHINE` error about `machine`. */
export function reasonOfUnknown(machine: string): Reason | null {
  return machine === "quorate.app" ? "no-application" : null;
}

/** The words of reasons that only Quorate's own code acts on. They reach it in refusals, aborts and stored orders. */
export const INNER_WORDS = {
  "backup-pause": "the group is paused for a backup",
  "cursor-moved": "the log has taken other effects of this group meanwhile",
  "log-ends-earlier": "the log ends before entry",
  "no-version": "the command needs version Infinity",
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

/** Whether 0.5.0 ran a SQL statement that now has this error, with the clock, random numbers and build of each replica. */
export function isNewSqlRefusal(error: string): boolean {
  return /is not allowed (?:in a plain list|in a call|to use a table)|has the largest rowid/u.test(error);
}
