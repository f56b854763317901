/** The requests about stopped machines. */
import {
  checkBoolean,
  checkBytes,
  checkInt,
  checkNullable,
  checkNumber,
  checkOneOf,
  checkText,
  type Codec,
  listField,
  messageCodec,
  objectField,
} from "@quorate/base";
import { type GroupStop, MACHINE_NAME_LENGTH_MAX, type Reply, STOP_CAUSES } from "@quorate/machine";

/** A read at this address gets a `StopReport` of its group. No log has such a machine: the node answers. */
export const STOPS_ADDRESS = "quorate.stops";

export const STOP_TOPICS = { resume: "machine-resume", query: "machine-stopped-query" } as const;

export interface StopReport {
  /** 0 if the node knows none. */
  readonly leader: number;
  readonly stops: readonly GroupStop[];
}

/** Goes to the leader of `group`, which answers once the machine runs. */
export interface ResumeRequest {
  readonly group: number;
  readonly machine: string;
  readonly acceptsLoss: boolean;
}

/** A query of a stopped machine that a node forwards to the one whose state counts. */
export interface ForwardedQuery {
  readonly group: number;
  readonly machine: string;
  readonly query: Uint8Array;
}

const natural = checkInt(0, Number.MAX_SAFE_INTEGER);
const machine = checkText(MACHINE_NAME_LENGTH_MAX);
const bytes = checkBytes(Infinity);
const stopField = objectField<GroupStop>({
  group: natural,
  machine,
  cause: checkOneOf(...STOP_CAUSES),
  revisionFrom: natural,
  revisionTo: natural,
  isReleased: checkBoolean,
  keeper: checkNullable(natural),
});

export const stopCodecs: {
  readonly report: Codec<StopReport>;
  readonly resume: Codec<ResumeRequest>;
  readonly query: Codec<ForwardedQuery>;
  readonly reply: Codec<Reply>;
} = {
  report: messageCodec(objectField<StopReport>({ leader: natural, stops: listField(stopField, Infinity) })),
  resume: messageCodec(objectField<ResumeRequest>({ group: natural, machine, acceptsLoss: checkBoolean })),
  query: messageCodec(objectField<ForwardedQuery>({ group: natural, machine, query: bytes })),
  reply: messageCodec(objectField<Reply>({ bytes, revision: natural, logTimeMs: checkNumber(0, Number.MAX_VALUE) })),
};
