import type { Compare, CompareKey, ComparedNumber, Operator } from "./command.ts";
import type { KeyState } from "./key-state.ts";
import type { Step } from "./step.ts";

/** Compares byte strings lexicographically; a prefix sorts before the longer string. */
export function compareBytes(left: Uint8Array, right: Uint8Array): number {
  const length = Math.min(left.length, right.length);
  for (let index = 0; index < length; index += 1) {
    const difference = (left[index] as number) - (right[index] as number);
    if (difference !== 0) return difference;
  }
  return left.length - right.length;
}

/**
 * Returns whether a condition of a transaction holds. If the transaction is nested in another one,
 * the condition sees the changes that earlier operations of the same command have made. The result
 * is valid only if `step.scan` has not exceeded its limit.
 */
export function isConditionMet(step: Pick<Step, "store" | "scan" | "context">, compare: Compare): boolean {
  if (compare.kind === "lockHeld") return step.context.holdsLock(compare.lock, compare.token);
  if (compare.kind === "sessionLives") return step.context.sessionLives(compare.session);
  const { range } = compare;
  if (range.kind === "key") return isMetByKey(step.store.get(range.from), compare);
  for (const state of step.scan.statesIn(range, "", false)) {
    if (compare.kind === "value") {
      step.scan.countComparedBytes(Math.min(state.value.length, compare.operand.length));
    }
    if (!isMetByKey(state, compare)) return false;
  }
  return true;
}

function isMetByKey(state: KeyState | null, compare: CompareKey): boolean {
  const { operator } = compare;
  if (compare.kind === "value") {
    if (state === null) return operator === "!=";
    return matchesOperator(compareBytes(state.value, compare.operand), operator);
  }
  return matchesOperator(getNumber(state, compare.kind) - compare.operand, operator);
}

function getNumber(state: KeyState | null, compared: ComparedNumber): number {
  return state === null ? 0 : state[compared];
}

export function matchesOperator(order: number, operator: Operator): boolean {
  switch (operator) {
    case "=":
      return order === 0;
    case "!=":
      return order !== 0;
    case "<":
      return order < 0;
    case ">":
      return order > 0;
  }
}
