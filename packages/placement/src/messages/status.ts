import {
  checkInt,
  checkList,
  checkNullable,
  checkText,
  type Codec,
  type Conversion,
  decodeTuple,
  encodeTuple,
  expectTuple,
  listField,
  messageCodec,
  objectField,
  optionalField,
} from "@quorate/base";
import { NODE_MAX } from "@quorate/paxos";
import type { Note } from "../view.ts";
import { SENTENCE_LENGTH_MAX } from "./step.ts";

/** A step that the controller sent to the leader of a group, and what became of it. */
export interface StepStatus {
  readonly group: number;
  /** Why the step was planned, as a sentence for people. */
  readonly why: string;
  /** Milliseconds since the step was sent. */
  readonly ageMs: number;
  /** Why the leader did not begin the step; empty if it did. */
  readonly refusal: string;
}

/** What a node knows about the placement of replicas and leaders. */
export interface PlacementStatus {
  readonly node: number;
  /**
   * Fencing token of the lock `CONTROLLER_LOCK`, if this node holds it; otherwise 0. If two nodes
   * believe that they hold it, the one with the higher token is right.
   */
  readonly token: number;
  /** Milliseconds since the last plan; null if this node has made none. */
  readonly planAgeMs: number | null;
  /** The error that ended the last round of the controller; empty if there was none. */
  readonly problem: string;
  /** The steps of the last plan. */
  readonly steps: readonly StepStatus[];
  readonly notes: readonly Note[];
  /** The last step of the group that the request asked about; null if there was none. */
  readonly lastStep: StepStatus | null;
}

const GROUPS_MAX = 100_000;
const NOTES_MAX = 10_000;

const natural = checkInt(0, Number.MAX_SAFE_INTEGER);
const groupId = checkInt(0, 2 ** 32 - 1);
const sentence = checkText(SENTENCE_LENGTH_MAX);
const stepStatusField: Conversion<StepStatus> = objectField({
  group: groupId,
  why: sentence,
  ageMs: natural,
  refusal: sentence,
});

export const placementStatusCodec: Codec<PlacementStatus> = messageCodec(
  objectField<PlacementStatus>({
    node: checkInt(1, NODE_MAX),
    token: natural,
    planAgeMs: checkNullable(natural),
    problem: sentence,
    steps: listField(stepStatusField, GROUPS_MAX),
    notes: listField(
      objectField<Note>({
        text: sentence,
        groups: checkList(groupId, GROUPS_MAX),
        node: optionalField(checkInt(1, NODE_MAX)),
      }),
      NOTES_MAX,
    ),
    lastStep: {
      encode: (step) => (step === null ? null : stepStatusField.encode(step)),
      decode: checkNullable(stepStatusField.decode),
    },
  }),
);

/** The content of the node request `placement`. */
export interface PlacementRequest {
  /** The group to explain, or 0 for none. */
  readonly group: number;
  /** Whether notes may have their `node`. Clients of 0.9.0 cannot decode that, and nodes of 0.9.0 refuse to be asked for it. */
  readonly namesNodes: boolean;
}

export const placementRequestCodec: Codec<PlacementRequest> = {
  encode: ({ group, namesNodes }) => encodeTuple(namesNodes ? [group] : group),
  decode(bytes) {
    const value = decodeTuple(bytes);
    const namesNodes = Array.isArray(value);
    return { group: groupId(namesNodes ? expectTuple(value, 1)[0] : value), namesNodes };
  },
};

/** Encodes the answer in the form that the request has asked for. */
export function encodePlacementStatus(status: PlacementStatus, { namesNodes }: PlacementRequest): Uint8Array {
  const notes = namesNodes ? status.notes : status.notes.map(({ text, groups }) => ({ text, groups }));
  return placementStatusCodec.encode({ ...status, notes });
}
