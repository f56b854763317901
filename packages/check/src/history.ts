import { brandClass } from "./brand-class.ts";
import { CheckError } from "./errors.ts";
import type { Operation, OperationOutcome, Value } from "./operation.ts";

/** The recorded operations, in the order of their calls. */
export interface History {
  readonly operations: readonly Operation[];
  /**
   * Number of events. An event is a call, or a return with a known outcome. Calls and returns are
   * numbered in one sequence, from 1.
   */
  readonly events: number;
}

/**
 * Records the calls and returns of a run, in the order in which they happen, and pairs them into
 * operations.
 */
export class HistoryRecorder {
  readonly #operations: Operation[] = [];
  readonly #openCallIndexByProcess: Map<number, number> = new Map();
  #events = 0;

  /**
   * Records a call.
   *
   * @throws CheckError `BAD_HISTORY` if the process has another call that has not ended.
   */
  invoke(process: number, f: string, key: string, argument: Value, line: number = 0): void {
    const index = this.#openCallIndexByProcess.get(process);
    if (index !== undefined) {
      const openCall = this.#operations[index]!;
      throw new CheckError(
        "BAD_HISTORY",
        `process ${process} calls ${f} while its ${openCall.f} of event ${openCall.invokedAt} is under way; ` +
          `expected the end of that call first (ok, fail or info)`,
        line,
      );
    }
    this.#events++;
    this.#openCallIndexByProcess.set(process, this.#operations.length);
    this.#operations.push({
      process,
      f,
      key,
      argument,
      result: null,
      outcome: "unknown",
      invokedAt: this.#events,
      returnedAt: Infinity,
      invokedLine: line,
      returnedLine: 0,
    });
  }

  /**
   * Records the end of the open call of `process`. With outcome `unknown`, the operation may take
   * effect at any later time, and the process may make its next call.
   *
   * @throws CheckError `BAD_HISTORY` if the process has no open call, or if `f` or `key` differs
   *   from that of the call.
   */
  complete(
    process: number,
    f: string,
    key: string,
    outcome: OperationOutcome,
    result: Value = null,
    line: number = 0,
  ): void {
    const index = this.#openCallIndexByProcess.get(process);
    if (index === undefined) {
      throw new CheckError(
        "BAD_HISTORY",
        `process ${process} ends a ${f} that it never called; expected its invoke before`,
        line,
      );
    }
    const call = this.#operations[index]!;
    if (call.f !== f || call.key !== key) {
      throw new CheckError(
        "BAD_HISTORY",
        `process ${process} ends ${f} ${JSON.stringify(key)}; expected the end of its ${call.f} ${JSON.stringify(call.key)}`,
        line,
      );
    }
    this.#openCallIndexByProcess.delete(process);
    if (outcome === "unknown") return;
    this.#events++;
    this.#operations[index] = {
      process,
      f,
      key,
      argument: call.argument,
      result: outcome === "ok" ? result : null,
      outcome,
      invokedAt: call.invokedAt,
      returnedAt: this.#events,
      invokedLine: call.invokedLine,
      returnedLine: line,
    };
  }

  /** Returns the history recorded so far. Calls that have not ended have the outcome `unknown`. */
  history(): History {
    return { operations: this.#operations.slice(), events: this.#events };
  }

  static {
    brandClass(this, "HistoryRecorder");
  }
}

/**
 * Returns the history as an observer would see it right after moment `end`. Later calls are left
 * out, and calls that had not returned by then have an unknown outcome.
 */
export function prefixOf(operations: readonly Operation[], end: number): Operation[] {
  const prefix: Operation[] = [];
  for (const operation of operations) {
    if (operation.invokedAt > end) continue;
    prefix.push(operation.returnedAt <= end ? operation : asPending(operation));
  }
  return prefix;
}

function asPending(operation: Operation): Operation {
  return {
    process: operation.process,
    f: operation.f,
    key: operation.key,
    argument: operation.argument,
    result: null,
    outcome: "unknown",
    invokedAt: operation.invokedAt,
    returnedAt: Infinity,
    invokedLine: operation.invokedLine,
    returnedLine: 0,
  };
}

/** Groups the operations by key. The keys are in the order in which they were first used. */
export function partitionByKey(operations: readonly Operation[]): Map<string, Operation[]> {
  const partitions: Map<string, Operation[]> = new Map();
  for (const operation of operations) {
    partitions.getOrInsert(operation.key, []).push(operation);
  }
  return partitions;
}
