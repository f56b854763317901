import { Budget, runInTurns, STEPS_MAX_DEFAULT } from "./budget.ts";
import { CheckError, refuseOtherOptions } from "./errors.ts";
import { type FirstBadEvent, firstBadEventOfKey } from "./first-bad-event.ts";
import { type History, partitionByKey } from "./history.ts";
import type { Model } from "./models/model.ts";
import type { Operation } from "./operation.ts";
import { Search } from "./search.ts";
import type { Verdict } from "./verdict.ts";
import { type Witness, witnessOf } from "./witness.ts";

/** Options of `check`. */
export interface CheckOptions {
  /**
   * Maximum number of model steps for the whole check. A model step is one call of `Model.step` or
   * `Model.stepPending`. An integer of 1 or more, by default {@link STEPS_MAX_DEFAULT}. If it is
   * too low, the verdict on hard histories is `unknown`. Each step uses up to about 50 bytes of
   * memory.
   */
  readonly stepsMax: number;
}

/** Result for one key. */
export interface KeyResult {
  readonly key: string;
  readonly verdict: Verdict;
  /** Number of operations on the key. */
  readonly operations: number;
  /** Model steps that the search for this key used. */
  readonly steps: number;
}

/** Result of `check`. */
export interface CheckResult {
  /**
   * The worst verdict on any key: `not-linearizable` is worse than `unknown`, and `unknown` is
   * worse than `linearizable`.
   */
  readonly verdict: Verdict;
  /**
   * Time of the first return that makes the history non-linearizable, on the clock of
   * `Operation.returnedAt`. 0 unless the verdict is `not-linearizable`.
   */
  readonly firstBadEventAt: number;
  /**
   * Whether it is proven that no earlier return makes the history non-linearizable. `false` if the
   * step budget ran out before this was proven, or if the verdict is `linearizable` or `unknown`.
   */
  readonly firstBadEventProven: boolean;
  /**
   * Explains why the history is not linearizable; `null` unless the verdict is `not-linearizable`.
   */
  readonly witness: Witness | null;
  /** Total number of model steps used. */
  readonly steps: number;
  /** Results by key, in the order in which the keys were first used. */
  readonly keys: readonly KeyResult[];
}

/**
 * Checks whether a history is linearizable with respect to a model.
 *
 * Each key is searched separately. That is sound because linearizability is local: a history is
 * linearizable exactly if its part for each key is (Herlihy and Wing 1990, section 3.2).
 *
 * @throws CheckError `BAD_MODEL` if the model does not know an operation; `BAD_HISTORY` if an
 *   operation returns before its call; `BAD_OPTION` if a limit is out of bounds.
 * @example
 * ```ts
 * import { check, HistoryRecorder, register } from "quorate/check";
 *
 * const recorder = new HistoryRecorder();
 * recorder.invoke(1, "write", "x", 5);
 * recorder.complete(1, "write", "x", "ok");
 * recorder.invoke(2, "read", "x", null);
 * recorder.complete(2, "read", "x", "ok", null); // misses the finished write
 * console.log(check(recorder.history(), register).verdict); // not-linearizable
 * ```
 */
export function check(
  history: History,
  model: Model,
  options: CheckOptions = { stepsMax: STEPS_MAX_DEFAULT },
): CheckResult {
  refuseOtherOptions("check", options, "stepsMax");
  const budget = new Budget(options.stepsMax);
  assertCheckable(history, model);
  const partitions = [...partitionByKey(history.operations)];
  const searches = partitions.map(([, operations]) => new Search(operations, model));
  const verdicts = runInTurns(searches, budget);
  const keys = partitions.map(([key, operations], index) => ({
    key,
    verdict: verdicts[index]!,
    operations: operations.length,
    steps: searches[index]!.steps,
  }));

  let first: FirstBadEvent | null = null;
  let firstBadKeyIndex = 0;
  let isProven = !verdicts.includes("unknown");
  for (const [index, [, operations]] of partitions.entries()) {
    if (verdicts[index] !== "not-linearizable") continue;
    const earliestBadReturnAt = first === null ? Infinity : first.returnedAt;
    const bad = firstBadEventOfKey(operations, model, searches[index]!.longestOrder, earliestBadReturnAt, budget);
    if (bad === "unknown") isProven = false;
    if (bad === "unknown" || bad === "none") continue;
    isProven &&= bad.isProven;
    first = bad;
    firstBadKeyIndex = index;
  }
  return {
    verdict: first !== null ? "not-linearizable" : verdicts.includes("unknown") ? "unknown" : "linearizable",
    firstBadEventAt: first === null ? 0 : first.returnedAt,
    firstBadEventProven: first !== null && isProven,
    witness: first === null ? null : witnessOf(partitions[firstBadKeyIndex]![1], first),
    steps: budget.steps,
    keys,
  };
}

/**
 * Checks that the model can judge every operation.
 *
 * @throws CheckError `BAD_MODEL` or `BAD_HISTORY`. The error names the operation, and its line if
 *   the history was read from text.
 */
export function assertCheckable(history: History, model: Model): void {
  for (const operation of history.operations) {
    const reason = model.unsupportedReason(operation);
    const line = operation.returnedLine || operation.invokedLine;
    if (reason !== null) throw new CheckError("BAD_MODEL", `the model ${model.name} ${reason}`, line);
    assertOrdered(operation, line);
  }
}

function assertOrdered(operation: Operation, line: number): void {
  const { f, process, invokedAt, returnedAt, outcome } = operation;
  if (!(returnedAt >= invokedAt)) {
    throw new CheckError(
      "BAD_HISTORY",
      `${f} of process ${process} returns at ${returnedAt}, before its call at ${invokedAt}`,
      line,
    );
  }
  if ((outcome === "unknown") !== (returnedAt === Infinity)) {
    throw new CheckError(
      "BAD_HISTORY",
      `${f} of process ${process} has the outcome ${outcome} and returns at ${returnedAt}; only an unknown outcome, and each, has Infinity`,
      line,
    );
  }
}
