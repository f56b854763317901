import { type Code, type Outcome, QuorateError, reasonOf } from "@quorate/base";
import type { Marker } from "./marker.ts";
import type { Ring } from "./ring.ts";

/** How many of the N stores a call waits for. If the lowest R plus the lowest W exceeds N, each key is linearizable. */
export interface Quorums {
  /** The stores that must have a value before `put` or `get` returns it. The default is a majority. */
  readonly w?: number;
  /** The stores whose versions `put` and `get` compare. The default is a majority. */
  readonly r?: number;
}

/** N belongs to the stores, so a client cannot choose it. One that states another has sized W and R wrongly. */
export interface StatedN {
  readonly n?: number;
}

/** No call may count an answer that is older than this. A repair relies on it. */
export const CALL_MS_MAX = 10_000;

/** Why stores did not count, by their names. */
export type Failures = Map<string, unknown>;

/** The caller must change something. If all stores fail with one of these codes, the call does. */
const OWN_CODES: ReadonlySet<Code> = new Set<Code>(["ABORTED", "BAD_OPTION", "CLOSED", "DENIED"]);

/**
 * Resolves with the first `needed` answers of different stores that have a marker. Rejects as soon as there cannot be
 * so many.
 */
export function quorumOf<T extends { readonly marker: Marker | null }>(
  answers: ReadonlyMap<string, Promise<T>>,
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
    if (answers.size < needed) reject(errorOf(failures));
    answers.forEach((answer, name) => {
      answer.then(count).catch((error: unknown) => {
        failures.set(name, error);
        if (failures.size === answers.size - needed + 1) reject(errorOf(failures));
      });
    });
  });
}

export function majorityOf(count: number): number {
  return Math.floor(count / 2) + 1;
}

export function requireAtMostN(quorum: keyof Quorums, size: number, n: number): void {
  if (size > n)
    throw new QuorateError("BAD_OPTION", `${quorum} is ${size}, but each register is in only ${n} stores. Lower it.`, {
      outcome: "not-applied",
    });
}

/** Returns null unless `stated` differs from the N of one of the rings. */
export function otherNError(stated: number | undefined, rings: readonly Ring[], outcome: Outcome): QuorateError | null {
  const other = rings.find(({ n }) => stated !== undefined && n !== stated);
  if (other === undefined) return null;
  const message = `n is ${stated}, but each register is in ${other.n} stores. Leave n out and size w and r for that number, or finish changeStores({ n: ${stated} }) of ringRegisters first.`;
  return new QuorateError("BAD_OPTION", message, { outcome });
}

export function notGivenError(): QuorateError {
  return new QuorateError("NO_QUORUM", "it is in the ring, but was not given. Add it to the stores of this client.", {
    outcome: "not-applied",
  });
}

export function foreignError(): QuorateError {
  const message =
    "it has other registers of this name than another store. Check the addresses, or use an empty cluster.";
  return new QuorateError("BAD_OPTION", message, { outcome: "not-applied" });
}

export function wrongCountError(count: number, given: number): QuorateError {
  const message =
    count === 0
      ? "it is in a ring, or is joining one. Give all stores by name (ringRegisters, --store NAME=ADDRESS)."
      : `it is one of ${count} stores, but ${given} were given. Only changeStores() of ringRegisters changes their number.`;
  return new QuorateError("BAD_OPTION", message, { outcome: "not-applied" });
}

export function unmarkedError(): QuorateError {
  const message = "it is new, or may have lost writes. It counts again after repair().";
  return new QuorateError("NO_QUORUM", message, { outcome: "not-applied" });
}

export function givenTwiceError(): QuorateError {
  return new QuorateError("BAD_OPTION", "it is the same cluster as another store. Give each store once.", {
    outcome: "not-applied",
  });
}

/** Returns one error for the failures of several stores. */
export function storesError(what: string, outcome: Outcome, failures: Failures): QuorateError {
  const sorted = [...failures].sort(([one], [other]) => one.length - other.length || (one < other ? -1 : 1));
  const [code, ...others] = new Set(sorted.map(([, error]) => (error instanceof QuorateError ? error.code : null)));
  const reasons = sorted.map(([name, error]) => `Store ${name}: ${reasonOf(error)}`);
  return new QuorateError(
    code !== undefined && code !== null && others.length === 0 && OWN_CODES.has(code) ? code : "NO_QUORUM",
    [what, ...reasons].join(" "),
    { outcome, detail: { stores: sorted.map(([name]) => name).join(",") }, cause: sorted[0]?.[1] },
  );
}
