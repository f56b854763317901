import { argument, asWrite, type ArgumentRule, type Signature } from "@quorate/base";
import { CALL_OPTIONS } from "@quorate/machine";
import { addend, count, deletedRange, expected, key, PAGE_OPTIONS, range, writeOptions } from "./argument-rules.ts";
import type { Comparisons, Operations } from "./transaction.ts";

const { anyOf, fields, flag, listOf, nullable, oneOf, options, optional, text, textOrBytes } = argument;

const objectWithKind = fields({ kind: text(1) });
const condition: ArgumentRule = (value) =>
  fields({ compare: objectWithKind })(value) === "" ? "" : "a condition, as the functions of `compare` return it";
const anyOperation: ArgumentRule = (value) =>
  fields({ command: objectWithKind })(value) === "" ? "" : "an operation, as the functions of `operation` return it";

/** Rules that check the arguments of the functions in `operation`. */
export const OPERATION_ARGUMENTS: { readonly [K in keyof Operations]: Signature } = {
  put: asWrite({ key, value: textOrBytes, options: writeOptions({ previous: flag }) }),
  touch: asWrite({ key, options: writeOptions() }),
  delete: { key, options: options({ previous: flag }) },
  deleteRange: { range: deletedRange, options: options({ previous: flag, limit: count }) },
  compareAndSet: asWrite({ key, expected, value: nullable(textOrBytes), options: writeOptions() }),
  increment: asWrite({ key, by: addend }),
  append: asWrite({ key, tail: textOrBytes }),
  get: { key },
  range: {
    range,
    options: options({ ...PAGE_OPTIONS, countOnly: flag }),
  },
  transaction: {
    when: listOf(condition),
    operations: listOf(anyOperation),
    otherwise: optional(listOf(anyOperation)),
  },
};

const compared = anyOf(key, range);
const operator = oneOf("=", "!=", "<", ">");
const numberComparison = { compared, operator, operand: count };

/** Rules that check the arguments of the functions in `compare`. */
export const COMPARE_ARGUMENTS: { readonly [K in keyof Comparisons]: Signature } = {
  value: { compared, operator, operand: textOrBytes },
  version: numberComparison,
  createRevision: numberComparison,
  modRevision: numberComparison,
  session: numberComparison,
  absent: { key },
  present: { key },
  lockHeld: { lock: text(1, 256), token: argument.wholeNumber(1) },
  sessionLives: { session: argument.wholeNumber(1) },
};

/** Rules for the arguments of the methods of `TransactionBuilder`. */
export const BUILDER_ARGUMENTS: Readonly<Record<"when" | "do" | "otherwise" | "commit", Signature>> = {
  when: { conditions: listOf(condition) },
  do: { operations: listOf(anyOperation) },
  otherwise: { operations: listOf(anyOperation) },
  commit: asWrite({ options: options(CALL_OPTIONS) }),
};
