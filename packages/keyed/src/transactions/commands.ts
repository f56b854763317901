/** The commands of `quorate.ranges` 2. docs/internals/protocol-transactions.md has the protocol. */
import {
  checkBoolean,
  checkInt,
  checkList,
  checkNullable,
  checkText,
  type Code,
  type Codec,
  commandList,
  commandUnion,
  type Conversion,
  laterField,
  listField,
  messageCodec,
  objectField,
  optionalField,
  unionField,
  type VersionedField,
} from "@quorate/base";
import type { Span } from "@quorate/ranges";
import type { InnerCommand } from "@quorate/machine";
import {
  boundField,
  checkAddress,
  checkAnyBytes,
  checkGroup,
  checkId,
  checkMs,
  checkNatural,
  nullableField,
  spanField,
} from "./fields.ts";

/** Applications may have machines of their own, so this must not be a short name. */
export const RANGES_MACHINE = "quorate.ranges";
/** The first version with commands. */
export const ATTEMPTS_SINCE = 2;
export const RANGES_ADDRESS: string = `${RANGES_MACHINE}@${ATTEMPTS_SINCE}`;
/** The address of a {@link CommitRequest}. No machine has it: the leader turns the call into commands. */
export const COMMIT_ADDRESS = "quorate.commit";

export const PARTS_MAX = 1_000;
/** Maximum size of a transaction, and of its results. */
export const TRANSACTION_BYTES_MAX: number = 3 << 20;
/** Maximum number of keys in the checked reads of a transaction. */
export const READ_KEYS_MAX = 10_000;
/** How long a first attempt may take before its participants ask the coordinator to abort it. */
export const PATIENCE_MS_MIN = 2_000;
export const PATIENCE_MS_MAX = 60_000;

/** One try of a transaction or a move. */
export interface Attempt {
  readonly id: string;
  readonly coordinator: number;
  /** A revision that the coordinator had reached when the attempt began. */
  readonly beganAt: number;
  readonly patienceMs: number;
  /** Set in a cluster with a standby: a commit leaves receipts, and a move a kept slice. */
  readonly hasStandby?: boolean;
}

/** A request that has had conflicts. The lowest `sinceMs` wins, then the lowest id. */
export interface Claimant {
  readonly id: string;
  /** The client's wall clock at its first try. */
  readonly sinceMs: number;
}

/** `index` is the place of the part in its transaction. */
export type Part =
  | {
      readonly kind: "command";
      readonly index: number;
      readonly address: string;
      readonly command: Uint8Array;
      /** The encoded result that the command must have or, if `isNegated`, must not have. */
      readonly expected: Uint8Array | null;
      readonly isNegated: boolean;
    }
  | {
      readonly kind: "read";
      readonly index: number;
      readonly machine: string;
      readonly span: Span;
      readonly keys: number;
      readonly revision: number;
    };

/**
 * Why an attempt has aborted. An error code is final, like the last three words. After the others,
 * another attempt may succeed.
 */
export type AbortCause =
  /** By an intent, an older claim, a pause or a repair. */
  | "blocked"
  | "moved"
  /** A read no longer holds. */
  | "changed"
  /** A run record is outdated, so the leader must run the methods again. No driver sees this word, but logs store it. */
  | "stale"
  /** A participant has asked for the outcome before `decide`. */
  | "late"
  /** A participant did not answer. */
  | "silent"
  /** A result is not the expected one. */
  | "unmet"
  | "refused"
  /** A slice has keys with living sessions. */
  | "pinned"
  /** A move must wait until the standby has caught up. */
  | "standby"
  | Code;

export interface Abort {
  readonly cause: AbortCause;
  readonly part: number;
  readonly reason: string;
}

export interface MachineSpan {
  readonly machine: string;
  readonly span: Span;
}

/** The keys that a transaction changes in one group. */
export interface GroupWrites {
  readonly group: number;
  readonly spans: readonly MachineSpan[];
}

/** A commit of which a loss has left some changes, but not all (standby rule 13). */
export interface HalfTransaction {
  readonly id: string;
  readonly applied: readonly GroupWrites[];
  readonly lost: readonly GroupWrites[];
}

/** What `reserve` or `reserve-slice` has returned in one group. */
export interface Vote {
  readonly group: number;
  readonly revision: number;
}

export interface PartResult {
  readonly index: number;
  readonly bytes: Uint8Array;
}

/** The outcome of an attempt. */
export interface Verdict {
  /** The revision of the decision; 0 aborts. */
  readonly committedAt: number;
  /** Those of all groups, if the commit leaves receipts. */
  readonly writes?: readonly GroupWrites[] | undefined;
}

/** The first five abort with the error `REFUSED` (see `readAbort`). */
export type RangesCommand =
  /** A whole transaction in one group (rule 64). */
  | { readonly kind: "apply"; readonly claimant: Claimant | null; readonly parts: readonly Part[] }
  | {
      readonly kind: "reserve";
      readonly attempt: Attempt;
      readonly claimant: Claimant | null;
      readonly parts: readonly Part[];
    }
  | {
      readonly kind: "decide";
      readonly attempt: Attempt;
      readonly claimant: Claimant | null;
      readonly parts: readonly Part[];
      readonly votes: readonly Vote[];
      readonly results: readonly PartResult[];
      /** The first part at which a participant has aborted. */
      readonly abort: Abort | null;
      /** Those of the participants, if the attempt has a standby. */
      readonly writes?: readonly GroupWrites[];
    }
  | {
      readonly kind: "reserve-slice";
      readonly attempt: Attempt;
      readonly claimant: Claimant | null;
      readonly slice: MachineSpan;
      readonly endsSessions: boolean;
    }
  /** Decides a move. The export consists of the first `uploaded` bytes of the uploads, and `rest`. */
  | {
      readonly kind: "import";
      readonly attempt: Attempt;
      readonly slice: MachineSpan;
      readonly source: Vote;
      readonly version: number;
      readonly uploaded: number;
      readonly rest: Uint8Array;
    }
  | { readonly kind: "upload"; readonly id: string; readonly offset: number; readonly bytes: Uint8Array }
  | ({ readonly kind: "resolve"; readonly id: string } & Verdict)
  | { readonly kind: "inquire"; readonly attempt: Attempt }
  | { readonly kind: "forget"; readonly ids: readonly string[] }
  | { readonly kind: "claim"; readonly claimant: Claimant; readonly spans: readonly MachineSpan[] }
  | { readonly kind: "unclaim"; readonly id: string }
  | { readonly kind: "pause"; readonly id: string; readonly ttlMs: number }
  | { readonly kind: "resume"; readonly id: string }
  /** The standby has all entries of the commits of `coordinator` up to this revision. */
  | { readonly kind: "release"; readonly coordinator: number; readonly upTo: number }
  /** The standby has the import of this kept slice. */
  | { readonly kind: "release-slice"; readonly id: string }
  /** The first keyed group stores these for the report of a repair, because they may not fit into the catalog. */
  | { readonly kind: "add-halves"; readonly halves: readonly HalfTransaction[] }
  | { readonly kind: "clear-halves" }
  /** See `Closing`. By default, `lastRevision` is the present one. */
  | { readonly kind: "close"; readonly lastRevision: number | null; readonly mayLackEntries: boolean }
  /** Opens the group if it was closed at `closedAt`. The intents that `commits` does not name abort. */
  | {
      readonly kind: "repair";
      readonly closedAt: number;
      readonly commits: readonly { readonly id: string; readonly committedAt: number }[];
      readonly assignments: readonly (Span & { readonly machine: string; readonly group: number })[];
    };

export type RangesResult =
  | { readonly kind: "done" }
  /** Nothing has changed: the group is paused or closed, or the pause to resume has expired. */
  | { readonly kind: "declined" }
  | { readonly kind: "reserved"; readonly results: readonly PartResult[]; readonly writes?: readonly GroupWrites[] }
  /** `version` is that of the machine in force. */
  | { readonly kind: "slice-reserved"; readonly version: number }
  | {
      readonly kind: "committed";
      /** That of the attempt; empty for `apply`. */
      readonly id: string;
      readonly votes: readonly Vote[];
      readonly results: readonly PartResult[];
      /** See `Verdict.writes`. */
      readonly writes?: Verdict["writes"];
    }
  /** Only in replies of the driver. */
  | { readonly kind: "aborted"; readonly abort: Abort }
  | ({ readonly kind: "verdict" } & Verdict);

export interface GroupParts {
  readonly group: number;
  readonly parts: readonly Part[];
}

/** What a client sends to `COMMIT_ADDRESS`. The reply is a {@link RangesResult}. */
export type CommitRequest =
  | {
      readonly kind: "commit";
      /** The first group is the coordinator. */
      readonly groups: readonly GroupParts[];
      readonly claimant: Claimant | null;
      readonly patienceMs: number;
      /** The hash of a key that it changes outside of the coordinator. Attempts with the same one take turns. */
      readonly line?: number | undefined;
    }
  | Extract<RangesCommand, { kind: "claim" | "unclaim" }>;

type Scale = "ranges" | "log";
const SINCE_ATTEMPTS = { ranges: ATTEMPTS_SINCE, log: 1 };

const checkIndex = checkInt(0, PARTS_MAX - 1);
const checkPatience = checkInt(1, PATIENCE_MS_MAX);
export const attemptField: Conversion<Attempt> = objectField<Attempt>({
  id: checkId,
  coordinator: checkGroup,
  beganAt: checkNatural,
  patienceMs: checkPatience,
  hasStandby: optionalField(checkBoolean),
});
export const claimantField: Conversion<Claimant> = objectField<Claimant>({ id: checkId, sinceMs: checkMs });
const claimant = nullableField(claimantField);
export const machineSpanField: Conversion<MachineSpan> = objectField<MachineSpan>({
  machine: checkAddress,
  span: spanField,
});
export const writesField: Conversion<readonly GroupWrites[]> = listField(
  objectField<GroupWrites>({ group: checkGroup, spans: listField(machineSpanField, Infinity) }),
  PARTS_MAX,
);
const writes = laterField<readonly GroupWrites[], Scale>(SINCE_ATTEMPTS, writesField);
export const halfField: Conversion<HalfTransaction> = objectField<HalfTransaction>({
  id: checkId,
  applied: writesField,
  lost: writesField,
});
const voteField = objectField<Vote>({ group: checkGroup, revision: checkNatural });
const votes = listField(voteField, PARTS_MAX);
const results = listField(objectField<PartResult>({ index: checkIndex, bytes: checkAnyBytes }), PARTS_MAX);
const abortField = objectField<Abort>({
  cause: (item) => checkId(item) as AbortCause,
  part: checkIndex,
  reason: checkText(4_000),
});
const parts = commandList(
  commandUnion<Part, Scale>({
    command: {
      number: 1,
      since: SINCE_ATTEMPTS,
      fields: {
        index: checkIndex,
        address: checkAddress,
        command: checkAnyBytes,
        expected: checkNullable(checkAnyBytes),
        isNegated: checkBoolean,
      },
    },
    read: {
      number: 2,
      since: SINCE_ATTEMPTS,
      fields: {
        index: checkIndex,
        machine: checkAddress,
        span: spanField,
        keys: checkInt(0, READ_KEYS_MAX),
        revision: checkNatural,
      },
    },
  }),
  PARTS_MAX,
);
const claim = [9, { claimant: claimantField, spans: listField(machineSpanField, PARTS_MAX) }] as const;
const unclaim = [10, { id: checkId }] as const;

const [RESERVE, DECIDE, RESOLVE, APPLY] = [1, 2, 6, 15];

export const rangesCommandKinds: VersionedField<RangesCommand, Scale> = commandUnion<RangesCommand, Scale>({
  apply: { number: APPLY, since: { ranges: ATTEMPTS_SINCE, log: 6 }, fields: { claimant, parts } },
  reserve: { number: RESERVE, since: SINCE_ATTEMPTS, fields: { attempt: attemptField, claimant, parts } },
  decide: {
    number: DECIDE,
    since: SINCE_ATTEMPTS,
    fields: { attempt: attemptField, claimant, parts, votes, results, abort: nullableField(abortField), writes },
  },
  "reserve-slice": {
    number: 3,
    since: SINCE_ATTEMPTS,
    fields: { attempt: attemptField, claimant, slice: machineSpanField, endsSessions: checkBoolean },
  },
  import: {
    number: 4,
    since: SINCE_ATTEMPTS,
    fields: {
      attempt: attemptField,
      slice: machineSpanField,
      source: voteField,
      version: checkNatural,
      uploaded: checkNatural,
      rest: checkAnyBytes,
    },
  },
  upload: { number: 5, since: SINCE_ATTEMPTS, fields: { id: checkId, offset: checkNatural, bytes: checkAnyBytes } },
  resolve: { number: RESOLVE, since: SINCE_ATTEMPTS, fields: { id: checkId, committedAt: checkNatural, writes } },
  inquire: { number: 7, since: SINCE_ATTEMPTS, fields: { attempt: attemptField } },
  forget: { number: 8, since: SINCE_ATTEMPTS, fields: { ids: checkList(checkId, PARTS_MAX) } },
  claim: { number: claim[0], since: SINCE_ATTEMPTS, fields: claim[1] },
  unclaim: { number: unclaim[0], since: SINCE_ATTEMPTS, fields: unclaim[1] },
  pause: { number: 11, since: SINCE_ATTEMPTS, fields: { id: checkId, ttlMs: checkPatience } },
  resume: { number: 12, since: SINCE_ATTEMPTS, fields: { id: checkId } },
  release: { number: 13, since: SINCE_ATTEMPTS, fields: { coordinator: checkGroup, upTo: checkNatural } },
  "release-slice": { number: 14, since: SINCE_ATTEMPTS, fields: { id: checkId } },
  "add-halves": { number: 22, since: SINCE_ATTEMPTS, fields: { halves: listField(halfField, Infinity) } },
  "clear-halves": { number: 23, since: SINCE_ATTEMPTS, fields: {} },
  close: {
    number: 20,
    since: SINCE_ATTEMPTS,
    fields: { lastRevision: checkNullable(checkNatural), mayLackEntries: checkBoolean },
  },
  repair: {
    number: 21,
    since: SINCE_ATTEMPTS,
    fields: {
      closedAt: checkNatural,
      commits: listField(objectField({ id: checkId, committedAt: checkNatural }), Infinity),
      assignments: listField(
        objectField({ machine: checkAddress, from: boundField, end: boundField, group: checkGroup }),
        Infinity,
      ),
    },
  },
});

export const rangesCommands: Codec<RangesCommand> = messageCodec(rangesCommandKinds);

/** Tells the two steps of a participant from other encoded commands, without decoding them. */
export function peekParticipantStep(command: Uint8Array): "reserve" | "resolve" | null {
  // The head of a short array and a small integer take one byte each.
  return command[1] === RESERVE ? "reserve" : command[1] === RESOLVE ? "resolve" : null;
}

export function hasParts(command: RangesCommand): command is Extract<RangesCommand, { parts: unknown }> {
  return command.kind === "apply" || command.kind === "reserve" || command.kind === "decide";
}

/** Returns the parts that are commands. */
export function innerOfTransaction(command: RangesCommand): readonly InnerCommand[] {
  const inner: InnerCommand[] = [];
  if ("parts" in command) for (const part of command.parts) if (part.kind === "command") inner.push(part);
  return inner;
}

/** Rules out most encoded commands without parts. Below 24, a length or number takes one byte. */
export function mayHaveParts(command: Uint8Array): boolean {
  const [head = 0, kind = 0] = command;
  return head >= 0x80 + 24 || kind >= 24 || kind === APPLY || kind === RESERVE || kind === DECIDE;
}

export const rangesResults: Codec<RangesResult> = messageCodec(
  unionField<RangesResult>({
    done: [1, {}],
    declined: [2, {}],
    reserved: [3, { results, writes }],
    "slice-reserved": [4, { version: checkNatural }],
    committed: [5, { id: checkId, votes, results, writes }],
    aborted: [6, { abort: abortField }],
    verdict: [7, { committedAt: checkNatural, writes }],
  }),
);

export const commitRequests: Codec<CommitRequest> = messageCodec(
  unionField<CommitRequest>({
    commit: [
      1,
      {
        groups: listField(objectField<GroupParts>({ group: checkGroup, parts }), PARTS_MAX),
        claimant,
        patienceMs: checkPatience,
        line: optionalField(checkNatural),
      },
    ],
    claim,
    unclaim,
  }),
);
