import {
  checkBoolean,
  checkInt,
  checkNumber,
  checkText,
  type Codec,
  listField,
  messageCodec,
  nameField,
  objectField,
  tupleCodec,
} from "@quorate/base";
import type { MachineRange } from "@quorate/catalog";
import { boundField } from "@quorate/keyed";
import { MACHINE_NAME_LENGTH_MAX } from "@quorate/machine";
import type { Span } from "@quorate/ranges";

/** The topics of the node requests about ranges. `rangeCodecs` encodes them. */
export const RANGE_TOPICS = {
  report: "ranges",
  survey: "range-survey",
  oversized: "range-oversized",
  rules: "range-rules",
  transactions: "range-transactions",
} as const;

export interface SizedRange extends MachineRange {
  readonly keys: number;
  readonly bytes: number;
}

/** What the leader of a keyed group reports. */
export interface GroupRanges {
  readonly group: number;
  readonly leader: number;
  readonly revision: number;
  /** The number of commands that the leader has applied since it started. */
  readonly commands: number;
  /** Whether the group waits for a repair. */
  readonly isClosed: boolean;
  /** Whether a slice is reserved for a move. It is in `ranges`, but may have another owner already. */
  readonly isMoving: boolean;
  /** Whether the node supports newer versions of machines than are in force. */
  readonly isUpgrading: boolean;
  /** By machine, then by key. Unless the request asks to measure, the ranges of a machine share its size equally. */
  readonly ranges: readonly SizedRange[];
}

/** The state of a move on the node that runs it. */
export interface MoveProgress {
  readonly id: number;
  /** The bytes that this node has moved. */
  readonly bytes: number;
  /** Why the last slice failed; empty if it has moved. */
  readonly problem: string;
}

export interface RangeReport {
  readonly node: number;
  /** The time for which the process has been busy since it started. */
  readonly busyMs: number;
  readonly groups: readonly GroupRanges[];
  readonly moves: readonly MoveProgress[];
}

/** Asks the leader of a group how its bytes or its next commands are distributed in a span. */
export interface SurveyRequest extends MachineRange {
  readonly group: number;
  readonly by: "size" | "load";
}

/** What a node was started with. See `RangeLimits`. */
export interface SplitRules {
  readonly splitBytes: number;
  readonly splitLateBytes: number;
  /** Whether new nodes get groups: no operator has chosen their number. */
  readonly addsGroups: boolean;
}

/** Keys between two possible cuts. */
export interface Segment extends Span {
  readonly weight: number;
}

const natural = checkInt(0, Number.MAX_SAFE_INTEGER);
/** A limit may be Infinity. */
const size = { encode: (bytes: number) => Math.min(bytes, Number.MAX_VALUE), decode: checkNumber(0, Number.MAX_VALUE) };
const span = { from: boundField, end: boundField };
const range = { machine: checkText(MACHINE_NAME_LENGTH_MAX), ...span };
const groupField = objectField<GroupRanges>({
  group: natural,
  leader: natural,
  revision: natural,
  commands: natural,
  isClosed: checkBoolean,
  isMoving: checkBoolean,
  isUpgrading: checkBoolean,
  ranges: listField(objectField<SizedRange>({ ...range, keys: natural, bytes: natural }), Infinity),
});

export const rangeCodecs: {
  /** The request for a report: whether to measure each range. */
  readonly measures: Codec<boolean>;
  readonly report: Codec<RangeReport>;
  readonly survey: Codec<SurveyRequest>;
  readonly segments: Codec<readonly Segment[]>;
  readonly rules: Codec<SplitRules>;
  /** The attempts of transactions that a node has coordinated since it started. */
  readonly transactions: Codec<number>;
} = {
  measures: tupleCodec(checkBoolean),
  transactions: tupleCodec(natural),
  report: messageCodec(
    objectField<RangeReport>({
      node: natural,
      busyMs: checkNumber(0, Number.MAX_VALUE),
      groups: listField(groupField, Infinity),
      moves: listField(
        objectField<MoveProgress>({ id: natural, bytes: natural, problem: checkText(Infinity) }),
        Infinity,
      ),
    }),
  ),
  survey: messageCodec(objectField<SurveyRequest>({ ...range, group: natural, by: nameField({ size: 1, load: 2 }) })),
  segments: messageCodec(listField(objectField<Segment>({ ...span, weight: natural }), Infinity)),
  rules: messageCodec(objectField<SplitRules>({ splitBytes: size, splitLateBytes: size, addsGroups: checkBoolean })),
};

export function bytesOf({ ranges }: Pick<GroupRanges, "ranges">): number {
  return ranges.reduce((sum, { bytes }) => sum + bytes, 0);
}
