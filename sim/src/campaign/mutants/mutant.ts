import type { FaultKind } from "../../world/facts/fault.ts";
import type { Patch } from "./plant.ts";

/**
 * A bug that is planted into a copy of the sources. The simulator must find it in ordinary runs.
 */
export interface Mutant {
  /**
   * Row of the kill table. If the row has several mutants, each of them has
   * a letter: "4b".
   */
  readonly id: string;
  /** Describes the bug in one sentence. */
  readonly what: string;
  /**
   * Set if this mutant stands for a known bug that Quorate's design excludes. The mutant is then
   * only a similar bug. The text names the excluded bug, and says why it cannot occur.
   */
  readonly originalBug?: string;
  /**
   * The scenario or workload without which the bug does no harm; `workloads` stands for any workload. The hunt saves time
   * by leaving out the other runs of the campaign. Such a bug has no control run. By default, the hunt takes the runs
   * with models, which are ten times as fast as scenarios.
   */
  readonly needs?: string;
  readonly patches: readonly Patch[];
  /** Ids of the invariants that should detect the bug. The kill table shows which one did. */
  readonly expects: readonly string[];
  /**
   * The heading of the guarantee in docs/reference/guarantees.md that the bug breaks. The hunt then counts only the
   * invariants in `expects`, because an internal one would often end the run before a client could see the bug.
   */
  readonly guarantee?: string;
  /**
   * The kinds of fault that reveal the bug. In runs without these faults, the simulator must find
   * no violation.
   *
   * "contention" means that the load of the clients can be enough to reveal the bug. So the
   * simulator may find it even in runs without any fault.
   */
  readonly revealedBy: readonly FaultKind[] | "contention";
}

/** Returns the row of the kill table that a mutant belongs to. */
export function rowOf(id: string): number {
  return Number.parseInt(id, 10);
}
