import { type Code, type Outcome, QuorateError, reasonOf } from "@quorate/base";
import type { Marked } from "./store.ts";

/** No call may count an answer that is older than this. A repair relies on it. */
export const CALL_MS_MAX = 10_000;

/** Why stores did not count, by their place in `stores`. */
export type Failures = Map<number, unknown>;

/** The caller must change something. If all stores fail with one of these codes, the call does. */
const OWN_CODES: ReadonlySet<Code> = new Set<Code>(["ABORTED", "BAD_OPTION", "CLOSED", "DENIED"]);

/**
 * Resolves with the first `needed` answers of different stores that have a marker. Rejects as soon as there cannot be
 * so many.
 */
export function quorumOf<T extends Marked>(
  answers: readonly Promise<T>[],
  needed: number,
  errorOf: (failures: Failures) => QuorateError,
): Promise<T[]> {
  return new Promise((resolve, reject) => {
    const counted = new Map<string, T>();
    const failures: Failures = new Map();
    const count = (answer: T): void => {
      if (answer.marker?.isFilled !== true) throw unmarkedError();
      if (counted.has(answer.marker.id)) throw givenTwiceError();
      counted.set(answer.marker.id, answer);
      if (counted.size === needed) resolve([...counted.values()]);
    };
    answers.forEach((answer, index) => {
      answer.then(count).catch((error: unknown) => {
        failures.set(index, error);
        if (failures.size === answers.length - needed + 1) reject(errorOf(failures));
      });
    });
  });
}

export function unmarkedError(): QuorateError {
  const message = "it is new, or may have lost writes. It counts again after repair().";
  return new QuorateError("NO_QUORUM", "not-applied", message);
}

export function givenTwiceError(): QuorateError {
  return new QuorateError(
    "BAD_OPTION",
    "not-applied",
    "it is the same cluster as another store. Give each store once.",
  );
}

/** Returns one error for the failures of several stores. */
export function storesError(what: string, outcome: Outcome, failures: Failures): QuorateError {
  const sorted = [...failures].sort(([one], [other]) => one - other);
  const [code, ...others] = new Set(sorted.map(([, error]) => (error instanceof QuorateError ? error.code : null)));
  const reasons = sorted.map(([index, error]) => `Store ${index + 1}: ${reasonOf(error)}`);
  return new QuorateError(
    code !== undefined && code !== null && others.length === 0 && OWN_CODES.has(code) ? code : "NO_QUORUM",
    outcome,
    [what, ...reasons].join(" "),
    { stores: sorted.map(([index]) => index + 1).join(",") },
    null,
    sorted[0]?.[1],
  );
}
