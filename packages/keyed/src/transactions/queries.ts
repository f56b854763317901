/** The queries of `quorate.ranges`. Only `free` waits for an intent. */
import {
  checkBoolean,
  checkInt,
  checkList,
  checkTuple,
  type Codec,
  type Conversion,
  type Fields,
  listField,
  messageCodec,
  nameField,
  objectField,
  optionalField,
  unionField,
} from "@quorate/base";
import { POSITIONS, type Span } from "@quorate/ranges";
import {
  type Attempt,
  attemptField,
  type Claimant,
  claimantField,
  type GroupWrites,
  halfField,
  type HalfTransaction,
  type MachineSpan,
  machineSpanField,
  type Verdict,
  writesField,
} from "./commands.ts";
import {
  boundField,
  checkAddress,
  checkAnyBytes,
  checkGroup,
  checkId,
  checkNatural,
  nullableField,
  spanField,
} from "./fields.ts";
import type { Measured } from "@quorate/machine";
import type { MachineAccess } from "./span-index.ts";

/** Ranges of positions in ascending order. `end` does not belong to the range. */
export type OwnedPositions = readonly (readonly [from: number, end: number])[];

/** What a group knows about a span. */
export interface Place {
  readonly span: Span;
  /** `leaving`: reserved for a move, so another group may own it already. */
  readonly state: "owned" | "leaving" | "forwarded";
  /** This group, the target of the move, or the receiver. */
  readonly group: number;
  /** The present revision, that of `reserve-slice`, or that of the receiver's import. */
  readonly revision: number;
}

export interface OpenIntent {
  readonly attempt: Attempt;
  readonly revision: number;
  /** Null for a transaction. */
  readonly slice: MachineSpan | null;
}

/** A commit that a participant may not have resolved yet. */
export interface KeptOutcome {
  readonly id: string;
  readonly revision: number;
  readonly participants: readonly number[];
  /** See `Verdict.writes`. */
  readonly writes?: Verdict["writes"];
}

/** Proves that a group has applied its part of a commit (standby rule 13). */
export interface Receipt {
  readonly id: string;
  readonly coordinator: number;
  readonly committedAt: number;
  readonly writes: readonly GroupWrites[];
}

/** Up to which revisions of a coordinator a group has deleted receipts. */
export interface ReceiptMark {
  readonly coordinator: number;
  /** The standby has all of these commits. */
  readonly safeTo: number;
  /** The group had no room for them. */
  readonly droppedTo: number;
}

/** All participants have resolved the commits up to `upTo`. `groups` may have their receipts. */
export interface Releasable {
  readonly upTo: number;
  readonly groups: readonly number[];
}

/** A slice that has moved, and of which the source still has a copy (standby rule 14). */
export interface KeptSlice {
  readonly id: string;
  readonly slice: MachineSpan;
  readonly target: number;
  /** That of `reserve-slice`. */
  readonly revision: number;
}

/** Why a group serves nothing until it is repaired (rule 44). */
export interface Closing {
  /** The revision at which it was closed. */
  readonly at: number;
  /** The last revision that survived; 0 if nothing has. */
  readonly lastRevision: number;
  readonly mayLackEntries: boolean;
  /** Whether it may even lack commits whose receipts were released, or that had none. */
  readonly mayLackReceipts: boolean;
}

export const closingField: Conversion<Closing | null> = nullableField(
  objectField<Closing>({
    at: checkNatural,
    lastRevision: checkNatural,
    mayLackEntries: checkBoolean,
    mayLackReceipts: checkBoolean,
  }),
);

export interface MachineSize {
  readonly machine: string;
  readonly keys: number;
  readonly bytes: number;
}

export interface SizedSpan extends Span {
  readonly keys: number;
  readonly bytes: number;
}

/** Null asks for the positions with which the log began. */
export type RangesQuery =
  | null
  /** The places that overlap `span`, uncut and in ascending order. Keys that the group never had have none. */
  | { readonly kind: "places"; readonly machine: string; readonly span: Span }
  /** See `Shardable.measure`. The span must be owned. */
  | {
      readonly kind: "measure";
      readonly machine: string;
      readonly span: Span;
      readonly keysMax: number;
      readonly bytesMax: number;
    }
  /** Divides owned spans into segments of about `bytesEach`. Stops after about `keysMax` keys in all. */
  | {
      readonly kind: "segments";
      readonly machine: string;
      readonly spans: readonly Span[];
      readonly keysMax: number;
      readonly bytesEach: number;
    }
  | { readonly kind: "status" }
  /**
   * Waits like a read of a reserved key, until neither an intent nor an older claim conflicts. Without a claimant, it
   * waits only for the intents that it has found on arrival.
   */
  | { readonly kind: "free"; readonly claimant: Claimant | null; readonly accesses: readonly MachineAccess[] }
  /** The oldest `limit` intents, and as many outcomes. */
  | { readonly kind: "unfinished"; readonly limit: number }
  /** These two return a page, after the first `offset` items. Only the end of the list gives an empty page. */
  | { readonly kind: "receipts"; readonly offset: number }
  | { readonly kind: "halves"; readonly offset: number }
  | { readonly kind: "export"; readonly id: string; readonly offset: number; readonly bytesMax: number };

export type RangesReport =
  | { readonly kind: "free" }
  | { readonly kind: "places"; readonly places: readonly Place[] }
  /** `pinned`: see `Shardable.findPinned`, for the measured part. */
  | (Measured & { readonly kind: "measure"; readonly pinned: Span | null })
  | { readonly kind: "segments"; readonly segments: readonly SizedSpan[] }
  | {
      readonly kind: "status";
      readonly sizes: readonly MachineSize[];
      readonly intents: number;
      readonly outcomes: number;
      readonly claims: number;
      readonly uploads: number;
      readonly pauses: number;
      readonly receipts: number;
      readonly keptSlices: number;
      /** Whether the group waits for a repair. */
      readonly isClosed: boolean;
      readonly closing: Closing | null;
      /** Whether the group was ever part of an attempt over groups. */
      readonly isEntangled: boolean;
    }
  | {
      readonly kind: "unfinished";
      readonly intents: readonly OpenIntent[];
      readonly outcomes: readonly KeptOutcome[];
      readonly keptSlices: readonly KeptSlice[];
      readonly releasable: Releasable | null;
    }
  | { readonly kind: "receipts"; readonly page: readonly Receipt[]; readonly marks: readonly ReceiptMark[] }
  | { readonly kind: "halves"; readonly page: readonly HalfTransaction[] }
  /** `total` and `checksum` concern the whole export. */
  | { readonly kind: "export"; readonly bytes: Uint8Array; readonly total: number; readonly checksum: number };

export const checkOwnedPositions: (value: unknown) => OwnedPositions = checkList(
  checkTuple(checkInt(0, POSITIONS - 1), checkInt(1, POSITIONS)),
  POSITIONS,
);
export const outcomeField: Conversion<KeptOutcome> = objectField<KeptOutcome>({
  id: checkId,
  revision: checkNatural,
  participants: checkList(checkGroup, Infinity),
  writes: optionalField(writesField),
});
export const receiptField: Conversion<Receipt> = objectField<Receipt>({
  id: checkId,
  coordinator: checkGroup,
  committedAt: checkNatural,
  writes: writesField,
});
export const markField: Conversion<ReceiptMark> = objectField<ReceiptMark>({
  coordinator: checkGroup,
  safeTo: checkNatural,
  droppedTo: checkNatural,
});
export const keptSliceFields: Fields<KeptSlice> = {
  id: checkId,
  slice: machineSpanField,
  target: checkGroup,
  revision: checkNatural,
};
export const accessField: Conversion<MachineAccess> = objectField<MachineAccess>({
  machine: checkAddress,
  span: spanField,
  writes: checkBoolean,
});
const placeField = objectField<Place>({
  span: spanField,
  state: nameField({ owned: 1, leaving: 2, forwarded: 3 }),
  group: checkGroup,
  revision: checkNatural,
});
const intentField = objectField<OpenIntent>({
  attempt: attemptField,
  revision: checkNatural,
  slice: nullableField(machineSpanField),
});
const sizeField = objectField<MachineSize>({ machine: checkAddress, keys: checkNatural, bytes: checkNatural });
const sizedSpanField = objectField<SizedSpan>({
  from: boundField,
  end: boundField,
  keys: checkNatural,
  bytes: checkNatural,
});
const checkPositive = checkInt(1, Number.MAX_SAFE_INTEGER);

export const rangesQueries: Codec<RangesQuery> = messageCodec(
  nullableField(
    unionField<NonNullable<RangesQuery>>({
      places: [1, { machine: checkAddress, span: spanField }],
      measure: [2, { machine: checkAddress, span: spanField, keysMax: checkPositive, bytesMax: checkPositive }],
      segments: [
        12,
        {
          machine: checkAddress,
          spans: listField(spanField, Infinity),
          keysMax: checkPositive,
          bytesEach: checkPositive,
        },
      ],
      status: [3, {}],
      unfinished: [4, { limit: checkPositive }],
      export: [5, { id: checkId, offset: checkNatural, bytesMax: checkPositive }],
      receipts: [6, { offset: checkNatural }],
      halves: [7, { offset: checkNatural }],
      free: [8, { claimant: nullableField(claimantField), accesses: listField(accessField, Infinity) }],
    }),
  ),
);

const reportField = unionField<RangesReport>({
  places: [1, { places: listField(placeField, Infinity) }],
  measure: [
    2,
    {
      keys: checkNatural,
      bytes: checkNatural,
      revision: checkNatural,
      end: boundField,
      pinned: nullableField(spanField),
    },
  ],
  segments: [12, { segments: listField(sizedSpanField, Infinity) }],
  status: [
    3,
    {
      sizes: listField(sizeField, Infinity),
      intents: checkNatural,
      outcomes: checkNatural,
      claims: checkNatural,
      uploads: checkNatural,
      pauses: checkNatural,
      receipts: checkNatural,
      keptSlices: checkNatural,
      isClosed: checkBoolean,
      closing: closingField,
      isEntangled: checkBoolean,
    },
  ],
  unfinished: [
    4,
    {
      intents: listField(intentField, Infinity),
      outcomes: listField(outcomeField, Infinity),
      keptSlices: listField(objectField(keptSliceFields), Infinity),
      releasable: nullableField(
        objectField<Releasable>({ upTo: checkNatural, groups: checkList(checkGroup, Infinity) }),
      ),
    },
  ],
  export: [5, { bytes: checkAnyBytes, total: checkNatural, checksum: checkNatural }],
  receipts: [6, { page: listField(receiptField, Infinity), marks: listField(markField, Infinity) }],
  halves: [7, { page: listField(halfField, Infinity) }],
  free: [8, {}],
});

export const rangesAnswers: Codec<OwnedPositions | RangesReport> = messageCodec<OwnedPositions | RangesReport>({
  encode: (answer) => ("kind" in answer ? reportField.encode(answer) : answer),
  decode: (item) =>
    Array.isArray(item) && typeof item[0] === "number" ? reportField.decode(item) : checkOwnedPositions(item),
});

/** Decodes the answer to a query of this kind. */
export function decodeReport<K extends RangesReport["kind"]>(
  kind: K,
  bytes: Uint8Array,
): Extract<RangesReport, { kind: K }> {
  const answer = rangesAnswers.decode(bytes);
  if (!("kind" in answer) || answer.kind !== kind) throw new TypeError(`expected an answer of kind "${kind}"`);
  return answer as Extract<RangesReport, { kind: K }>;
}
