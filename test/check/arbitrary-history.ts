import { HistoryRecorder, type History, type Scalar, type Value } from "../../packages/check/src/internal.ts";
import * as fc from "fast-check";

/** The random choices for one event of a generated history. */
interface Choice {
  readonly process: number;
  readonly f: string;
  readonly argument: Value;
  readonly result: Scalar;
  readonly end: "ok" | "fail" | "not-applied" | "unknown";
}

/** The functions that a history may call, by name, with generators for their arguments. */
export type Calls = Readonly<Record<string, fc.Arbitrary<Value>>>;

/**
 * Generates histories of three processes on one key. Results are random picks from a small set, so
 * about half of the histories are linearizable. At each event, one process starts a call if it is
 * idle, or else completes its call.
 */
export function arbitraryHistory(
  calls: Calls,
  results: fc.Arbitrary<Scalar>,
  eventsMax: number,
): fc.Arbitrary<History> {
  const choices = Object.entries(calls).map(([f, argument]) =>
    fc.record({
      process: fc.nat(2),
      f: fc.constant(f),
      argument,
      result: results,
      end: fc.constantFrom<Choice["end"]>("ok", "ok", "ok", "ok", "fail", "not-applied", "unknown"),
    }),
  );
  return fc.array(fc.oneof(...choices), { minLength: 2, maxLength: eventsMax, size: "max" }).map(recordChoices);
}

function recordChoices(choices: readonly Choice[]): History {
  const recorder = new HistoryRecorder();
  const open: Map<number, Choice> = new Map();
  for (const choice of choices) {
    const call = open.get(choice.process);
    if (call === undefined) {
      recorder.invoke(choice.process, choice.f, "k", choice.argument);
      open.set(choice.process, choice);
    } else {
      recorder.complete(choice.process, call.f, "k", choice.end, call.argument === null ? choice.result : null);
      open.delete(choice.process);
    }
  }
  return recorder.history();
}
