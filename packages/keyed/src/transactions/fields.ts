import {
  type Check,
  checkBytes,
  checkInt,
  checkList,
  checkNumber,
  checkText,
  type Conversion,
  expectText,
  objectField,
} from "@quorate/base";
import type { Span } from "@quorate/ranges";
import { MACHINE_ADDRESS_LENGTH_MAX } from "@quorate/machine";

const UNPAIRED_SURROGATE = /[\uD800-\uDFFF]/u;
const checkUnits = checkList(checkInt(0, 0xffff), Infinity);

export const checkNatural: Check<number> = checkInt(0, Number.MAX_SAFE_INTEGER);
export const checkGroup: Check<number> = checkInt(0, 2 ** 32 - 1);
export const checkMs: Check<number> = checkNumber(0, Number.MAX_VALUE);
export const checkId: Check<string> = checkText(64);
export const checkAddress: Check<string> = checkText(MACHINE_ADDRESS_LENGTH_MAX);
export const checkAnyBytes: Check<Uint8Array> = checkBytes(Infinity);

/** The end of a prefix may have half a surrogate pair. Such a bound becomes a list of code units. */
export const boundField: Conversion<string> = {
  encode: (bound) =>
    UNPAIRED_SURROGATE.test(bound) ? Array.from({ length: bound.length }, (_, at) => bound.charCodeAt(at)) : bound,
  decode: (item) =>
    Array.isArray(item)
      ? checkUnits(item)
          .map((unit) => String.fromCharCode(unit))
          .join("")
      : expectText(item, Infinity),
};

const boundsField = objectField<Span>({ from: boundField, end: boundField });

/** Refuses an empty span. */
export const spanField: Conversion<Span> = {
  encode: boundsField.encode,
  decode: (item) => {
    const span = boundsField.decode(item);
    if (span.from >= span.end) throw new TypeError("expected a span whose end is above its start");
    return span;
  },
};

export function nullableField<T>({ encode, decode }: Conversion<T>): Conversion<T | null> {
  return {
    encode: (value) => (value === null ? null : encode(value)),
    decode: (item) => (item === null ? null : decode(item)),
  };
}
