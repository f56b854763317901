import {
  check,
  HistoryRecorder,
  type Model,
  type OperationOutcome,
  type Value,
  type Verdict,
} from "../../../packages/check/src/internal.ts";

/** One call: process, function, argument, outcome and result. */
export type Step = readonly [process: number, f: string, argument: Value, outcome: OperationOutcome, result: Value];

/** The verdict on calls that run one after the other. */
export function verdictOf(model: Model, steps: readonly Step[]): Verdict {
  const recorder = new HistoryRecorder();
  for (const [process, f, argument, outcome, result] of steps) {
    recorder.invoke(process, f, "k", argument);
    recorder.complete(process, f, "k", outcome, result);
  }
  return check(recorder.history(), model).verdict;
}
