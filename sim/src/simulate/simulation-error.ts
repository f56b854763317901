import { brandClass } from "@quorate/base";
import type { ApplicationFailure } from "./options.ts";

/** The error with which `simulate` rejects if a run fails. Its message is the report. */
export class SimulationError extends Error {
  readonly code = "SIMULATION_FAILED";
  /** The failure, as `findFailure` returns it. Its `replay` repeats the run. */
  declare readonly failure: ApplicationFailure;

  /** @hidden */
  constructor(failure: ApplicationFailure) {
    super(failure.text);
    // Test runners print the enumerable fields of an error, which would repeat the report.
    Object.defineProperty(this, "failure", { value: failure });
  }

  static {
    Object.defineProperty(this.prototype, "name", { value: "SimulationError", writable: true, configurable: true });
    brandClass(this, "SimulationError");
  }
}
