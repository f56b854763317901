import {
  checkBoolean,
  checkInt,
  checkText,
  type Codec,
  type Conversion,
  messageCodec,
  objectField,
} from "@quorate/base";
import { boundField } from "@quorate/keyed";
import { MACHINE_NAME_LENGTH_MAX } from "@quorate/machine";
import type { RangeHint } from "@quorate/ranges";

/** The topic of the node request that finds the range of a routing key. */
export const LOCATE_TOPIC = "locate";

export interface LocateRequest {
  readonly machine: string;
  readonly key: string;
  /** Whether the answer must be linearizable. Otherwise any replica may answer, even without a quorum. */
  readonly isFresh: boolean;
}

export const hintField: Conversion<RangeHint> = objectField<RangeHint>({
  from: boundField,
  end: boundField,
  group: checkInt(1, 2 ** 32 - 1),
  revision: checkInt(0, Number.MAX_SAFE_INTEGER),
});

export const locateCodecs: { readonly request: Codec<LocateRequest>; readonly answer: Codec<RangeHint> } = {
  request: messageCodec(
    objectField<LocateRequest>({ machine: checkText(MACHINE_NAME_LENGTH_MAX), key: boundField, isFresh: checkBoolean }),
  ),
  answer: messageCodec(hintField),
};
