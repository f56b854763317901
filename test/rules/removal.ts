import type { Patch } from "@quorate/sim/mutants";

/** Removes one rule from a copy of the sources. The named test must then fail. */
export interface Removal {
  /** Number of the rule in docs/internals/protocol-paxos.md or on another page of rules.md. Absent if only a guarantee states it. */
  readonly rule?: number;
  /** The heading of the guarantee in docs/reference/guarantees.md that the removal breaks. That page must name `test`. */
  readonly guarantee?: string;
  readonly without: string;
  readonly patches: readonly Patch[];
  /** A test file, relative to the root of the repository. */
  readonly test: string;
}
