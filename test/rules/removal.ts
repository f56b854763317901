import type { Patch } from "@quorate/sim/mutants";

/** Removes one rule from a copy of the sources. The named test must then fail. */
export interface Removal {
  /** Number of the rule in docs/internals/protocol-paxos.md or protocol-storage.md. */
  readonly rule: number;
  readonly without: string;
  readonly patches: readonly Patch[];
  /** A test file, relative to the root of the repository. */
  readonly test: string;
}
