/**
 * The invariants of replicated state. A step must not assert them: its error would become a result that other releases
 * do not compute, or halt the group again at each replay. So each part of the state has a method `assertInvariants`,
 * which the simulator and the tests call between batches (`assertStateInvariants`).
 *
 * Such a method may visit the whole state in memory. It reads no row from disk, and changes nothing that a replica could notice.
 */
import type { DueKey } from "@quorate/base";

export class StateInvariantError extends Error {
  override readonly name = "StateInvariantError";
}

/** The position of a log between two batches. */
export interface CheckedPosition {
  readonly revision: number;
  readonly logTimeMs: number;
}

/** @param subject - the key, session or revision for which `sentence` must hold. */
export function must(holds: boolean, sentence: string, subject?: string | number): asserts holds {
  if (holds) return;
  const suffix = subject === undefined ? "" : `, but not for ${JSON.stringify(subject)}`;
  throw new StateInvariantError(`invariant violated: ${sentence}${suffix}`);
}

/** Asserts that an index of due times has exactly the `expected` times by key. */
export function mustIndexExactly(name: string, index: Iterable<DueKey>, expected: ReadonlyMap<string, number>): void {
  let count = 0;
  for (const [atMs, key] of index) {
    must(expected.get(key) === atMs, `each entry in ${name} has the present time of its key`, key);
    count += 1;
  }
  must(count === expected.size, `${name} has an entry for each key that expires`);
}
