import { argument, brandClass } from "@quorate/base";
import type { CallOptions } from "@quorate/machine";
import {
  type ComparedNumber,
  type Expected,
  FLAG_COUNT_ONLY,
  FLAG_DESCENDING,
  FLAG_EPHEMERAL,
  FLAG_KEEP_LIFETIME,
  FLAG_KEEP_VALUE,
  FLAG_KEYS_ONLY,
  FLAG_PREVIOUS,
  type KeyRange,
  type Operator,
  type OperationDone,
  type RangeRead,
  type ReadTransaction,
  type KvTransaction,
  refused,
  type TransactionOperation,
} from "../machine/command.ts";
import { NESTING_MAX } from "../machine/codecs.ts";
import { DEFAULT_NESTING } from "../machine/limits.ts";
import { toKvError } from "./errors.ts";
import { encodeValue, checkKey, toEntries, toEntry, toKeyRange, type LifetimeOptions } from "./entry.ts";
import type {
  Compared,
  Comparisons,
  Condition,
  ExpectedState,
  Operation,
  OperationResult,
  Operations,
  RangeOperationOptions,
  TransactionResult,
} from "./transaction.ts";
import { BUILDER_ARGUMENTS, COMPARE_ARGUMENTS, OPERATION_ARGUMENTS } from "./transaction-arguments.ts";

function toComparedRange(compared: Compared): KeyRange {
  return toKeyRange(typeof compared === "string" ? { key: compared } : compared);
}

function createNumberComparison(
  kind: ComparedNumber,
): (compared: Compared, operator: Operator, operand: number) => Condition {
  return (compared, operator, operand) => ({
    compare: { kind, range: toComparedRange(compared), operator, operand },
  });
}

const COMPARISONS: Comparisons = {
  value: (compared, operator, operand) => ({
    compare: { kind: "value", range: toComparedRange(compared), operator, operand: encodeValue(operand) },
  }),
  version: createNumberComparison("version"),
  createRevision: createNumberComparison("createRevision"),
  modRevision: createNumberComparison("modRevision"),
  session: createNumberComparison("session"),
  absent: (key) => createNumberComparison("version")(key, "=", 0),
  present: (key) => createNumberComparison("version")(key, ">", 0),
  lockHeld: (lock, token) => ({ compare: { kind: "lockHeld", lock, token } }),
  sessionLives: (session) => ({ compare: { kind: "sessionLives", session } }),
};

/**
 * Creates the conditions of a transaction. A condition on a range must hold for every existing key
 * in it.
 */
export const compare: Comparisons = argument.withCheckedArguments("compare", COMPARISONS, COMPARE_ARGUMENTS, "throws");

function toExpected(expected: ExpectedState): Expected {
  if (expected === null) return { kind: "absent" };
  if (typeof expected === "string" || expected instanceof Uint8Array) {
    return { kind: "value", value: encodeValue(expected) };
  }
  return { kind: "revision", modRevision: expected.modRevision };
}

function encodeLifetimeFlags(options: LifetimeOptions): number {
  return (options.ephemeral === true ? FLAG_EPHEMERAL : 0) | (options.keepLifetime === true ? FLAG_KEEP_LIFETIME : 0);
}

/** Encodes the options of a range read as flags. */
export function encodeRangeFlags(options: RangeOperationOptions): number {
  return (
    (options.descending === true ? FLAG_DESCENDING : 0) |
    (options.keysOnly === true ? FLAG_KEYS_ONLY : 0) |
    (options.countOnly === true ? FLAG_COUNT_ONLY : 0)
  );
}

function encodePreviousFlag(options: { readonly previous?: boolean }): number {
  return options.previous === true ? FLAG_PREVIOUS : 0;
}

/**
 * The same functions as in `operation`, but they do not check the types of their arguments. Callers
 * must have done so already.
 */
export const OPERATIONS: Operations = {
  put: (key, value, options = {}) => ({
    command: {
      kind: "put",
      key: checkKey(key),
      value: encodeValue(value),
      flags: encodeLifetimeFlags(options) | encodePreviousFlag(options),
      ttlMs: options.ttlMs ?? 0,
    },
  }),
  touch: (key, options = {}) => ({
    command: {
      kind: "put",
      key: checkKey(key),
      value: null,
      flags: FLAG_KEEP_VALUE | encodeLifetimeFlags(options),
      ttlMs: options.ttlMs ?? 0,
    },
  }),
  delete: (key, options = {}) => OPERATIONS.deleteRange({ key }, options),
  deleteRange: (range, options = {}) => ({
    command: {
      kind: "delete",
      range: toKeyRange(range),
      limit: options.limit ?? 0,
      flags: encodePreviousFlag(options),
    },
  }),
  compareAndSet: (key, expected, value, options = {}) => ({
    command: {
      kind: "compareAndSet",
      key: checkKey(key),
      expected: toExpected(expected),
      value: value === null ? null : encodeValue(value),
      flags: encodeLifetimeFlags(options),
      ttlMs: options.ttlMs ?? 0,
    },
  }),
  increment: (key, by = 1) => ({ command: { kind: "increment", key: checkKey(key), by } }),
  append: (key, tail) => ({ command: { kind: "append", key: checkKey(key), tail: encodeValue(tail) } }),
  get: (key) => OPERATIONS.range({ key }, { limit: 1 }),
  range: (range, options = {}) => ({
    command: {
      kind: "range",
      range: toKeyRange(range),
      after: options.after ?? "",
      limit: options.limit ?? 0,
      flags: encodeRangeFlags(options),
    },
  }),
  transaction: (when, then, otherwise = []) => ({ command: createTransaction(when, then, otherwise) }),
};

/** Creates the operations of a transaction. Each operation sees the changes of those before it. */
export const operation: Operations = argument.withCheckedArguments(
  "operation",
  OPERATIONS,
  OPERATION_ARGUMENTS,
  "throws",
);

function createTransaction(
  when: readonly Condition[],
  operations: readonly Operation[],
  otherwise: readonly Operation[],
): KvTransaction {
  return {
    kind: "transaction",
    when: when.map((condition) => condition.compare),
    operations: operations.map(({ command }) => command),
    otherwise: otherwise.map(({ command }) => command),
  };
}

/** Refuses what no store can decode, before encoding it exhausts the stack. A store may have a lower limit. */
function limitNesting({ operations, otherwise }: KvTransaction, depth: number): void {
  if (depth === NESTING_MAX) throw toKvError(refused("TOO_MANY", "nested transactions", depth, DEFAULT_NESTING));
  for (const each of operations) if (each.kind === "transaction") limitNesting(each, depth + 1);
  for (const each of otherwise) if (each.kind === "transaction") limitNesting(each, depth + 1);
}

/**
 * Converts a read-only transaction to a query, which needs no write to the log. Returns null if any
 * operation is not a range read, for instance a nested transaction.
 */
export function toReadTransaction({ kind, when, operations, otherwise }: KvTransaction): ReadTransaction | null {
  return operations.every(isRange) && otherwise.every(isRange) ? { kind, when, operations, otherwise } : null;
}

function isRange(operationInput: TransactionOperation): operationInput is RangeRead {
  return operationInput.kind === "range";
}

export function toOperationResult(done: OperationDone): OperationResult {
  switch (done.kind) {
    case "put":
      return { kind: "put", previous: toEntry(done.previous) };
    case "delete":
      return { ...done, previous: toEntries(done.previous) };
    case "compareAndSet":
      return { ...done, found: toEntry(done.found) };
    case "transaction":
      return { ...done, results: done.results.map(toOperationResult) };
    case "range":
      return { ...done, entries: toEntries(done.entries) };
    default:
      return done;
  }
}

/** Builds a transaction: `kv.transaction().when(…).do(…).otherwise(…).commit()`. */
export class TransactionBuilder {
  readonly #send: (transaction: KvTransaction, options: CallOptions) => Promise<TransactionResult>;
  readonly #when: Condition[] = [];
  readonly #do: Operation[] = [];
  readonly #otherwise: Operation[] = [];

  /** @hidden */
  constructor(send: (transaction: KvTransaction, options: CallOptions) => Promise<TransactionResult>) {
    this.#send = send;
  }

  /** Adds conditions. All of them must hold. */
  when(...conditions: readonly Condition[]): this {
    argument.checkArguments("transaction.when", BUILDER_ARGUMENTS.when, [conditions]);
    this.#when.push(...conditions);
    return this;
  }

  /** Adds operations that run if all conditions hold. */
  do(...operations: readonly Operation[]): this {
    argument.checkArguments("transaction.do", BUILDER_ARGUMENTS.do, [operations]);
    this.#do.push(...operations);
    return this;
  }

  /** Adds operations that run if any condition does not hold. */
  otherwise(...operations: readonly Operation[]): this {
    argument.checkArguments("transaction.otherwise", BUILDER_ARGUMENTS.otherwise, [operations]);
    this.#otherwise.push(...operations);
    return this;
  }

  /**
   * Applies the transaction in one revision. If the store refuses one of the operations, throws
   * KvError and changes nothing. The results of a transaction that writes may have at most 4 MiB in
   * all. A transaction that only reads, without nested transactions, has no such limit.
   */
  async commit(options: CallOptions = {}): Promise<TransactionResult> {
    argument.checkArguments("transaction.commit", BUILDER_ARGUMENTS.commit, arguments);
    const transaction = createTransaction(this.#when, this.#do, this.#otherwise);
    limitNesting(transaction, 0);
    return this.#send(transaction, options);
  }

  static {
    brandClass(this, "TransactionBuilder");
  }
}
