/**
 * The three items of an error: `causes`, `reason` and `error`. A tag never changes its fields, so later fields are
 * items of their own, and a client skips those that it does not know.
 *
 * 0.9.0 has no `causes`. Its clients find a refusal at the end of the message, so the encoder appends it there, and the
 * decoder removes it. For its nodes, `readCausesInWords` stands in for the item.
 *
 * A client repeats a request whose error code it does not know, and a watch for ever. So `MACHINE_STOPPED` travels as
 * `MACHINE_FAULT`, which is final for all clients, behind a fourth item: `stop`.
 */
import {
  checkBoolean,
  expectBytes,
  expectInt,
  expectTuple,
  type FailureFields,
  type InnerReason,
  readInnerReason,
  type Reason,
  REASON_CODES,
  refusalFields,
  refusalTail,
  refusalTextIn,
  splitRefusal,
  type StopDetail,
  STORED_WORDS,
} from "@quorate/base";
import type { ErrorFrame } from "@quorate/client";
import { NODE_MAX } from "@quorate/paxos/ballot";
import { checkItemSize, fitMessage, FRAME_LIMITS, type Item, readNatural, readText, readWord } from "./check.ts";
import { NO_REQUEST_ID, OUTCOMES, ServerTag } from "./tags.ts";

type Causes = Omit<FailureFields, "reason">;

const NAME_LENGTH_MAX = 64;

/** The inner reasons that the errors of 0.9.0 can have, except for refusals. */
const OLD_WORDS: readonly (readonly [code: string, innerReason: InnerReason, words: string])[] = [
  ["NOT_ACTIVE", "backup-pause", STORED_WORDS["backup-pause"]],
  ["NOT_ACTIVE", "no-version", STORED_WORDS["no-version"]],
  ["OVERLOADED", "rows-missing", "the data could not be read from disk in time"],
];

export function encodeErrorItems(frame: ErrorFrame): readonly Item[] {
  const { id, outcome, settled, leader, reason, innerReason, refusal, stop } = frame;
  const code = stop === undefined ? frame.code : "MACHINE_FAULT";
  const message = refusal === undefined ? frame.message : frame.message + refusalTail(refusal);
  const refusalItem = refusal === undefined ? null : [fitMessage(refusal.reason), refusal.codeAndData];
  return [
    ...(stop === undefined ? [] : [encodeStop(stop)]),
    [ServerTag.causes, NO_REQUEST_ID, innerReason ?? "", refusalItem],
    [ServerTag.reason, NO_REQUEST_ID, reason ?? ""],
    [ServerTag.error, id, code, OUTCOMES.indexOf(outcome), settled, fitMessage(message), leader],
  ];
}

function encodeStop({ machine, revisionFrom, revisionTo }: StopDetail): Item {
  return [ServerTag.stop, NO_REQUEST_ID, machine, revisionFrom, revisionTo];
}

/** @param index - the place of the `error` item. */
export function decodeErrorItems(items: readonly Item[], index: number): ErrorFrame {
  const [stopItem, causesItem, reasonItem, item] = [
    items[index - 3],
    items[index - 2],
    items[index - 1],
    items[index]!,
  ];
  checkItemSize(item, 7);
  const code = readText(item[2], NAME_LENGTH_MAX);
  const text = readText(item[5], FRAME_LIMITS.messageLengthMax);
  const hasReason = reasonItem?.[0] === ServerTag.reason;
  const { innerReason, refusal } =
    hasReason && causesItem?.[0] === ServerTag.causes ? decodeCauses(causesItem) : readCausesInWords(code, text);
  const tail = refusal === null ? "" : refusalTail(refusal);
  return {
    kind: "error",
    id: expectInt(item[1], 1, Number.MAX_SAFE_INTEGER),
    code,
    reason: hasReason ? decodeReason(reasonItem) : null,
    outcome: readWord(item[3], OUTCOMES),
    settled: checkBoolean(item[4]),
    message: text.endsWith(tail) ? text.slice(0, text.length - tail.length) : text,
    leader: expectInt(item[6], 0, NODE_MAX),
    ...(innerReason !== null && { innerReason }),
    ...(refusal !== null && { refusal }),
    ...(stopItem?.[0] === ServerTag.stop && { code: "MACHINE_STOPPED", stop: decodeStop(stopItem) }),
  };
}

function decodeStop(item: Item): StopDetail {
  checkItemSize(item, 5);
  expectInt(item[1], NO_REQUEST_ID, NO_REQUEST_ID);
  return { machine: readText(item[2]), revisionFrom: readNatural(item[3]), revisionTo: readNatural(item[4]) };
}

/** A later release may send reasons that this one does not know. */
function decodeReason(item: Item): Reason | null {
  checkItemSize(item, 3);
  expectInt(item[1], NO_REQUEST_ID, NO_REQUEST_ID);
  const reason = readText(item[2], NAME_LENGTH_MAX);
  return Object.hasOwn(REASON_CODES, reason) ? (reason as Reason) : null;
}

/** An inner reason of a later release is kept. No code here compares with it, but a node may forward it. */
function decodeCauses(item: Item): Causes {
  checkItemSize(item, 4);
  expectInt(item[1], NO_REQUEST_ID, NO_REQUEST_ID);
  const name = readText(item[2], NAME_LENGTH_MAX);
  const innerReason = name === "" ? null : (name as InnerReason);
  if (item[3] === null) return { innerReason, refusal: null };
  const [reason, codeAndData] = expectTuple(item[3], 2);
  // The copy keeps the error from holding on to the whole message.
  const bytes = new Uint8Array(expectBytes(codeAndData));
  return { innerReason, refusal: refusalFields(readText(reason, FRAME_LIMITS.messageLengthMax), bytes) };
}

function readCausesInWords(code: string, message: string): Causes {
  if (code === "REFUSED") {
    const text = refusalTextIn(message);
    return { innerReason: readInnerReason(code, text), refusal: splitRefusal(text) };
  }
  const found = OLD_WORDS.find(([itsCode, , words]) => itsCode === code && message.includes(words));
  return { innerReason: found?.[1] ?? null, refusal: null };
}
