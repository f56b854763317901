/**
 * The image of `quorate.ranges` is a list of records. The first has the initial positions, and is the
 * only one in version 1. The others are `Item`s, of which the last is the `end`.
 */
import { checkBoolean, checkList, listField, messageCodec, objectField, tupleCodec, unionField } from "@quorate/base";
import type { Span } from "@quorate/ranges";
import { corruptImage, type Forward, type Image, recordImage, recordRestore, type Restore } from "@quorate/machine";
import type { Claim } from "./claims.ts";
import { ATTEMPTS_SINCE, attemptField, halfField, type HalfTransaction, machineSpanField } from "./commands.ts";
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
import type { Holding } from "./ownership.ts";
import {
  accessField,
  checkOwnedPositions,
  closingField,
  type KeptOutcome,
  keptSliceFields,
  markField,
  outcomeField,
  type Receipt,
  receiptField,
  type ReceiptMark,
} from "./queries.ts";
import { type Intent, type MachineChanges, RangesState, type SliceCopy, type Upload } from "./ranges-state.ts";

type Item =
  | { readonly kind: "place"; readonly machine: string; readonly span: Span; readonly holding: Holding }
  | (Intent & { readonly kind: "intent" })
  | { readonly kind: "outcome"; readonly outcome: KeptOutcome }
  | (Claim & { readonly kind: "claim" })
  | (Upload & { readonly kind: "upload"; readonly id: string })
  | { readonly kind: "pause"; readonly id: string; readonly untilMs: number }
  | { readonly kind: "receipt"; readonly receipt: Receipt }
  | { readonly kind: "mark"; readonly mark: ReceiptMark }
  | { readonly kind: "partner"; readonly group: number; readonly lastAt: number }
  | (SliceCopy & { readonly kind: "kept-slice" })
  | { readonly kind: "half"; readonly half: HalfTransaction }
  | (Pick<RangesState, "attemptsFrom" | "readsFrom" | "closing" | "isEntangled" | "imageRevision"> & {
      readonly kind: "end";
    });

const positionsCodec = tupleCodec(checkOwnedPositions);
const accesses = listField(accessField, Infinity);
const changes = listField(objectField<MachineChanges>({ machine: checkAddress, bytes: checkAnyBytes }), Infinity);
const holding = nullableField(objectField<Forward>({ group: checkGroup, revision: checkNatural }));
const itemCodec = messageCodec(
  unionField<Item>({
    place: [1, { machine: checkAddress, span: spanField, holding }],
    intent: [
      2,
      {
        attempt: attemptField,
        revision: checkNatural,
        logTimeMs: checkMs,
        claim: checkId,
        slice: nullableField(machineSpanField),
        accesses,
        changes,
      },
    ],
    outcome: [3, { outcome: outcomeField }],
    claim: [4, { id: boundField, sinceMs: checkMs, untilMs: checkMs, accesses }],
    upload: [5, { id: checkId, untilMs: checkMs, pieces: checkList(checkAnyBytes, Infinity) }],
    pause: [6, { id: checkId, untilMs: checkMs }],
    receipt: [8, { receipt: receiptField }],
    mark: [9, { mark: markField }],
    partner: [10, { group: checkGroup, lastAt: checkNatural }],
    "kept-slice": [11, { ...keptSliceFields, exported: checkAnyBytes }],
    half: [12, { half: halfField }],
    end: [
      7,
      {
        attemptsFrom: checkNatural,
        readsFrom: checkNatural,
        closing: closingField,
        isEntangled: checkBoolean,
        imageRevision: checkNatural,
      },
    ],
  }),
);

/** @param revision - that of the log. */
export function rangesImage(state: RangesState, version: number, revision: number): Image {
  return recordImage(encodeRecords(state, version < ATTEMPTS_SINCE ? [] : [...listItems(state, revision)]));
}

function* encodeRecords({ ownership }: RangesState, items: readonly Item[]): Generator<Uint8Array> {
  yield positionsCodec.encode(ownership.initial);
  for (const item of items) yield itemCodec.encode(item);
}

function* listItems(state: RangesState, imageRevision: number): Generator<Item> {
  for (const [machine, map] of state.ownership.moved)
    for (const interval of map.all) yield { kind: "place", machine, span: interval, holding: interval.value };
  for (const intent of state.intents.values()) yield { ...intent, kind: "intent" };
  for (const outcome of state.outcomes.values()) yield { kind: "outcome", outcome };
  for (const claim of state.claims.values()) yield { ...claim, kind: "claim" };
  for (const [id, upload] of state.uploads) yield { ...upload, kind: "upload", id };
  for (const [id, untilMs] of state.pauses) yield { kind: "pause", id, untilMs };
  for (const receipt of state.receipts.values()) yield { kind: "receipt", receipt };
  for (const mark of state.receipts.marks.values()) yield { kind: "mark", mark };
  for (const [group, lastAt] of state.receipts.partners) yield { kind: "partner", group, lastAt };
  for (const copy of state.keptSlices.values()) yield { ...copy, kind: "kept-slice" };
  for (const half of state.halves.values()) yield { kind: "half", half };
  const { attemptsFrom, readsFrom, closing, isEntangled } = state;
  yield { kind: "end", attemptsFrom, readsFrom, closing, isEntangled, imageRevision };
}

export function restoreRanges<M>(version: number, make: (state: RangesState) => M): Restore<M> {
  let state: RangesState | null = null;
  let isComplete = version < ATTEMPTS_SINCE;
  return recordRestore(
    (record) => {
      if (state === null) return void (state = new RangesState(positionsCodec.decode(record)));
      const item = itemCodec.decode(record);
      addItem(state, item);
      isComplete = item.kind === "end";
    },
    () => {
      if (state === null || !isComplete) throw corruptImage("it does not say which keys the log owns");
      return make(state);
    },
  );
}

function addItem(state: RangesState, item: Item): unknown {
  switch (item.kind) {
    case "place":
      return state.ownership.set(item.machine, item.span, item.holding);
    case "intent":
      return state.intents.set(item.attempt.id, item);
    case "outcome":
      return state.outcomes.set(item.outcome.id, item.outcome);
    case "claim":
      return state.claims.restore(item);
    case "upload":
      return state.uploads.set(item.id, { untilMs: item.untilMs, pieces: item.pieces });
    case "pause":
      return state.pauses.set(item.id, item.untilMs);
    case "receipt":
      return state.receipts.add(item.receipt);
    case "mark":
      return state.receipts.marks.set(item.mark.coordinator, item.mark);
    case "partner":
      return state.receipts.partners.set(item.group, item.lastAt);
    case "kept-slice": {
      const { kind: _kind, ...copy } = item;
      return state.keptSlices.set(copy.id, copy);
    }
    case "half":
      return state.halves.set(item.half.id, item.half);
    case "end": {
      const { kind: _kind, ...facts } = item;
      return Object.assign(state, facts);
    }
  }
}
