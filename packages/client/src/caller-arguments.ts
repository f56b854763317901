import { argument, asWrite, type Signature } from "@quorate/base";
import { CALL_OPTIONS, type Caller, READ_OPTIONS } from "@quorate/machine";

const { callback, fields, flag, optional, options, text, wholeNumber } = argument;

export const machine: argument.ArgumentRule = text(1, 64);
export const bytes: argument.ArgumentRule = argument.bytes(Infinity);

/** Rules that check the arguments of each method of `Caller`. */
export const CALLER_ARGUMENTS: { readonly [K in keyof Caller]: Signature } = {
  call: asWrite({ machine, command: bytes, options: options(CALL_OPTIONS) }),
  read: { machine, query: bytes, options: options(READ_OPTIONS) },
  watch: { machine, request: callback, options: options({ ...CALL_OPTIONS, newestOnly: flag }) },
  settle: {
    request: fields({ session: wholeNumber(0), number: wholeNumber(1), group: optional(wholeNumber(1)) }),
    options: options(CALL_OPTIONS),
  },
  session: { options: options(CALL_OPTIONS) },
};
