/** Keeps the rows with the first calls of a reducer's rooms apart from the rooms. */
import { VERSION_MAX } from "@quorate/machine";
import { REDUCER_RESULTS } from "./result-rows.ts";

export const RESULT_VERSION: number = VERSION_MAX + 1;

/** The lowest key above all result rows, whose prefix ends in "/". */
const RESULTS_END = `${REDUCER_RESULTS.prefix.slice(0, -1)}0`;

/** Yields what `from` yields from `first` on, but jumps over the result rows, of which there may be millions. */
export function* withoutResultRows<Row extends { readonly key: string }>(
  from: (first: string) => Iterable<Row>,
  first: string,
): Generator<Row> {
  for (const row of first < REDUCER_RESULTS.prefix ? from(first) : []) {
    if (row.key >= REDUCER_RESULTS.prefix) break;
    yield row;
  }
  yield* from(first < RESULTS_END ? RESULTS_END : first);
}
