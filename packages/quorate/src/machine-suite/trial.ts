import type { MachineDefinition, Shape } from "@quorate/machine";
import type { ScriptStep } from "./script.ts";
import type { TestedMachine } from "./subject.ts";

/** The machine, script and random numbers for one run of a check. */
export interface Trial<S extends Shape> {
  readonly definition: MachineDefinition<S>;
  /** The machine under test, in its initial state. */
  readonly subject: TestedMachine<S>;
  readonly script: readonly ScriptStep[];
  /** Returns random numbers from 0 to less than 1. A repeated run gets the same numbers. */
  readonly random: () => number;
  /** Whether to compare images after each step. That is slow, so it only serves to explain a failure. */
  readonly isStepwise: boolean;
}
