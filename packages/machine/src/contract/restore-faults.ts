import { type Code, describeThrown, outOfResources, QuorateError } from "@quorate/base";
import { isReplicaFailure } from "./replica-failure.ts";

/** With these codes, a machine refuses an image on purpose, and its message says what the program lacks. */
const REFUSALS: ReadonlySet<unknown> = new Set<Code>([
  "BAD_OPTION",
  "LOG_NEWER",
  "LOG_OLDER",
  "UNKNOWN_MACHINE",
  "UPGRADE_FAILED",
  "OUT_OF_RESOURCES",
]);

/**
 * Runs a part of the restore of `machine`. Images reach a machine only after their checksums were checked, so whatever
 * it throws is its own fault, even an error that calls the image damaged.
 *
 * @throws QuorateError `MACHINE_FAULT` or `OUT_OF_RESOURCES`, whose cause is the thrown value; or the machine's refusal.
 */
export function runRestore<T>(machine: string, run: () => T): T {
  try {
    return run();
  } catch (thrown) {
    throw explainThrown(machine, thrown);
  }
}

function explainThrown(machine: string, thrown: unknown): QuorateError {
  if (isReplicaFailure(thrown)) return outOfResources(machine, thrown);
  if (thrown instanceof QuorateError && REFUSALS.has(thrown.code)) return thrown;
  // The file of a machine may import another copy of this package.
  if (thrown instanceof Error && thrown.name === "QuorateError") {
    const { code, outcome, message, detail } = thrown as QuorateError;
    if (REFUSALS.has(code)) return new QuorateError(code, message, { outcome, detail, cause: thrown });
  }
  const words =
    `Machine "${machine}" threw while it restored its state: ${describeThrown(thrown)}. ` +
    `The checksums hold, so keep the data folder. Correct the machine, and start the node again.`;
  return new QuorateError("MACHINE_FAULT", words, { outcome: "not-applied", detail: { machine }, cause: thrown });
}
