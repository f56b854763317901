/** Tells a missed bound of time from a violation of safety, by the class of the error. */
import { classOf, type InvariantClass, type Violation } from "../../../sim/src/world/facts/catalogue.ts";
import { TimeLimitError } from "../../../sim/src/world/running-time.ts";

/** Use it instead of `assert.ok` for what is only late. Something that is early, or trusted for too long, is unsafe. */
export function assertInTime(isInTime: boolean, message: string): void {
  if (!isInTime) throw new TimeLimitError(message);
}

export function errorOf(violation: Violation): Error {
  const message = JSON.stringify(violation);
  return classOf(violation.invariant) === "time" ? new TimeLimitError(message) : new Error(message);
}

export function classOfError(error: unknown): InvariantClass {
  return error instanceof TimeLimitError ? "time" : "safety";
}
