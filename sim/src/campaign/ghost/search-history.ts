import { check, kv, type Operation, type RevisionedOperation, type Verdict } from "@quorate/check";

/** Maximum number of steps that a search may take. If it needs more, its verdict is `unknown`. */
const STEPS_MAX = 200_000;

/** The result of {@link searchHistory}. */
export interface SearchResult {
  readonly verdict: Verdict;
  /** Describes the violation; empty if there is none or the verdict is unknown. */
  readonly witness: string;
  readonly steps: number;
}

/**
 * Searches for an order of all calls that explains the values that clients saw.
 *
 * Unlike the check by revisions, this search does not use revisions to order the calls. Reads of
 * level `session` are left out, because they may show an old state.
 */
export function searchHistory(operations: readonly RevisionedOperation[], stepsMax: number = STEPS_MAX): SearchResult {
  const values = new Map<string, string | null>();
  for (const { key, revision, kind, value, observedModRevision, observedValue, observation } of operations) {
    if (kind === "write" && revision > 0) values.set(`${key} ${revision}`, value);
    if (observation === "entry" && observedModRevision > 0) values.set(`${key} ${observedModRevision}`, observedValue);
  }
  const searchable: Operation[] = [];
  for (const operation of operations) {
    const converted = operationOf(operation, values);
    if (converted !== null) searchable.push(converted);
  }
  searchable.sort((left, right) => left.invokedAt - right.invokedAt);
  const { verdict, witness, steps } = check({ operations: searchable, events: 2 * searchable.length }, kv(), {
    stepsMax,
  });
  return { verdict, witness: witness?.text ?? "", steps };
}

/**
 * Converts an operation for the model of a single key. Returns null for operations that the search
 * leaves out: reads of level `session`, which have `invokedAt` 0, and reads that did not return the
 * entry of the key.
 */
function operationOf(operation: RevisionedOperation, values: ReadonlyMap<string, string | null>): Operation | null {
  const { process, key, kind, value, observation, observedValue, observedModRevision, invokedAt, returnedAt } =
    operation;
  const outcome = returnedAt === Infinity ? "unknown" : "ok";
  const base = { process, key, outcome, invokedAt, returnedAt, invokedLine: 0, returnedLine: 0, result: null } as const;
  if (kind === "read") {
    if (observation !== "entry" || invokedAt === 0) return null;
    return { ...base, f: "get", argument: null, result: observedValue };
  }
  if (observation === "version") {
    const from = observedModRevision === 0 ? null : values.get(`${key} ${observedModRevision}`);
    // The history does not show which value this write replaced, so the search must allow any
    // value.
    if (from === undefined)
      return value === null ? { ...base, f: "delete", argument: null } : { ...base, f: "put", argument: value };
    return { ...base, f: "cas", argument: [from, value] };
  }
  if (value !== null) return { ...base, f: "put", argument: value };
  return { ...base, f: "delete", argument: null, result: observation === "entry" ? observedValue !== null : null };
}
