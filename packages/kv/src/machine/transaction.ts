import {
  type Append,
  type CompareAndSet,
  type Delete,
  type Expected,
  FLAG_EPHEMERAL,
  FLAG_KEEP_LIFETIME,
  FLAG_KEEP_VALUE,
  FLAG_PREVIOUS,
  type Increment,
  type KeyTuple,
  type OperationDone,
  type Put,
  PUT_DONE,
  type RangeRead,
  refused,
  type Refused,
  type KvTransaction,
  type TransactionOperation,
} from "./command.ts";
import { compareBytes, isConditionMet } from "./compare.ts";
import { type KeyState, toKeyTuple } from "./key-state.ts";
import { toBounds, isDescending, collectPage } from "./range.ts";
import { countResultBytes } from "./result-size.ts";
import type { Lifetime, Step } from "./step.ts";

const FOREVER: Lifetime = { session: 0, expiresAtMs: 0 };

/**
 * Applies one operation. A transaction calls this for each of its operations. If one of them is
 * refused, the whole command is refused, and `KvMachine` rolls back all its changes.
 *
 * @param depth - number of transactions around the operation.
 */
export function applyOperation(step: Step, operation: TransactionOperation, depth: number): OperationDone | Refused {
  const result = limitOperations(step, 1) ?? applyByKind(step, operation, depth);
  return result === PUT_DONE || result.kind === "refused" ? result : (limitResult(step, result) ?? result);
}

function applyByKind(step: Step, operation: TransactionOperation, depth: number): OperationDone | Refused {
  switch (operation.kind) {
    case "put":
      return put(step, operation);
    case "delete":
      return deleteRange(step, operation);
    case "compareAndSet":
      return compareAndSet(step, operation);
    case "increment":
      return increment(step, operation);
    case "append":
      return append(step, operation);
    case "transaction":
      return transaction(step, operation, depth);
    case "range":
      return range(step, operation);
  }
}

function transaction(
  step: Step,
  { when, operations, otherwise }: KvTransaction,
  depth: number,
): OperationDone | Refused {
  const { nestingMax } = step.limits;
  if (depth > nestingMax) return refused("TOO_MANY", "nested transactions", depth, nestingMax);
  const operationRefusal = limitOperations(step, when.length);
  if (operationRefusal !== null) return operationRefusal;
  const succeeded = when.every((condition) => isConditionMet(step, condition));
  const rangeRefusal = step.scan.findRefusal();
  if (rangeRefusal !== null) return rangeRefusal;
  const results: OperationDone[] = [];
  for (const operation of succeeded ? operations : otherwise) {
    const result = applyOperation(step, operation, depth + 1);
    if (result.kind === "refused") return result;
    results.push(result);
  }
  return { kind: "transaction", succeeded, results };
}

const NO_VALUE = new Uint8Array(0);
function put(step: Step, { key, value, flags, ttlMs }: Put): OperationDone | Refused {
  if (flags === 0 && ttlMs === 0) return step.put(key, value ?? NO_VALUE, FOREVER) ?? PUT_DONE;
  const before = step.store.get(key);
  const keepsValue = (flags & FLAG_KEEP_VALUE) !== 0;
  if (keepsValue && before === null) return refused("KEY_ABSENT", key);
  const next = keepsValue && before !== null ? before.value : (value ?? NO_VALUE);
  const refusal = putWithFlags(step, key, before, next, flags, ttlMs);
  return refusal ?? { kind: "put", previous: (flags & FLAG_PREVIOUS) === 0 ? null : toKeyTupleOrNull(before) };
}

function deleteRange(step: Step, { range: keyRange, limit, flags }: Delete): OperationDone | Refused {
  // One key more than a command may change, so that the command is refused if the range has it.
  const keysMax = Math.min(limit === 0 ? Infinity : limit, step.limits.changesMax + 1);
  const keys: string[] = [];
  let hasMore = false;
  for (const { key } of step.store.statesIn(toBounds(keyRange), "", false)) {
    if (keys.length === keysMax) {
      hasMore = true;
      break;
    }
    keys.push(key);
  }
  const previous: KeyTuple[] = [];
  for (const key of keys) {
    if ((flags & FLAG_PREVIOUS) !== 0) previous.push(toKeyTuple(step.store.get(key) as KeyState, true));
    const refusal = step.delete(key);
    if (refusal !== null) return refusal;
  }
  return { kind: "delete", count: keys.length, previous, more: hasMore };
}

function compareAndSet(step: Step, { key, expected, value, flags, ttlMs }: CompareAndSet): OperationDone | Refused {
  const before = step.store.get(key);
  const found = toKeyTupleOrNull(before);
  if (!isAsExpected(before, expected)) return { kind: "compareAndSet", swapped: false, found };
  const refusal =
    value !== null ? putWithFlags(step, key, before, value, flags, ttlMs) : before !== null ? step.delete(key) : null;
  return refusal ?? { kind: "compareAndSet", swapped: true, found };
}

function isAsExpected(state: KeyState | null, expected: Expected): boolean {
  if (expected.kind === "absent") return state === null;
  if (state === null) return false;
  return expected.kind === "value"
    ? compareBytes(state.value, expected.value) === 0
    : state.modRevision === expected.modRevision;
}

function increment(step: Step, { key, by }: Increment): OperationDone | Refused {
  const before = step.store.get(key);
  const current = before === null ? 0 : parseNumber(before.value);
  if (current === null) return refused("NOT_A_NUMBER", key);
  const sum = current + by;
  if (!Number.isSafeInteger(sum)) return refused("OUT_OF_RANGE", key);
  return step.put(key, encodeAscii(String(sum)), before ?? FOREVER) ?? { kind: "increment", value: sum };
}

function append(step: Step, { key, tail }: Append): OperationDone | Refused {
  const before = step.store.get(key);
  const head = before === null ? NO_VALUE : before.value;
  const bytes = head.length + tail.length;
  if (bytes > step.limits.valueBytesMax) return refused("TOO_LARGE", key, bytes, step.limits.valueBytesMax);
  const value = new Uint8Array(bytes);
  value.set(head, 0);
  value.set(tail, head.length);
  return step.put(key, value, before ?? FOREVER) ?? { kind: "append", bytes };
}

function range(step: Step, { range: keyRange, after, limit, flags }: RangeRead): OperationDone | Refused {
  const page = collectPage(step.scan.statesIn(keyRange, after, isDescending(flags)), limit, flags, step.limits);
  return step.scan.findRefusal() ?? page;
}

function putWithFlags(
  step: Step,
  key: string,
  before: KeyState | null,
  value: Uint8Array,
  flags: number,
  ttlMs: number,
): Refused | null {
  if ((flags & FLAG_KEEP_LIFETIME) !== 0) return step.put(key, value, before ?? FOREVER);
  const ephemeral = (flags & FLAG_EPHEMERAL) !== 0;
  if (ephemeral && step.session === 0) return refused("NO_SESSION", key);
  return step.put(key, value, {
    session: ephemeral ? step.session : 0,
    expiresAtMs: ttlMs === 0 ? 0 : step.logTimeMs + ttlMs,
  });
}

/**
 * Adds `count` to the number of operations in the command. Refuses the command if it has too many.
 */
function limitOperations(step: Step, count: number): Refused | null {
  step.operationCount += count;
  const { operationsMax } = step.limits;
  return step.operationCount > operationsMax
    ? refused("TOO_MANY", "operations", step.operationCount, operationsMax)
    : null;
}

/**
 * Adds the size of `result` to the total size of the command's results. Refuses the command if the
 * total exceeds `resultBytesMax`. This check runs before the results are encoded. At that time,
 * they refer to the stored values and contain no copies. So even results that are too large take
 * little memory.
 */
function limitResult(step: Step, result: OperationDone): Refused | null {
  step.resultBytes += countResultBytes(result);
  const { resultBytesMax } = step.context;
  return step.resultBytes > resultBytesMax
    ? refused("RESULT_TOO_LARGE", "result", step.resultBytes, resultBytesMax)
    : null;
}

function toKeyTupleOrNull(state: KeyState | null): KeyTuple | null {
  return state === null ? null : toKeyTuple(state, true);
}

const DECIMAL = /^(?:0|-?[1-9][0-9]{0,15})$/;

/**
 * Parses a value as a decimal integer. Returns null if it is not one, or if it is too large for a
 * safe integer.
 */
function parseNumber(value: Uint8Array): number | null {
  if (value.length > 17) return null;
  const text = String.fromCharCode(...value);
  if (!DECIMAL.test(text)) return null;
  const number = Number(text);
  return Number.isSafeInteger(number) ? number : null;
}

function encodeAscii(text: string): Uint8Array {
  return Uint8Array.from(text, (character) => character.charCodeAt(0));
}
