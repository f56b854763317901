import { describeThrown, QuorateError } from "@quorate/base";
import { printNodeError } from "./print-error.ts";

/**
 * Returns a function that calls `callback`, and prints the errors that it throws.
 *
 * A node calls its callbacks while it applies the log, among others. Without this function, an
 * error in a callback would stop the node, and again at each start, at the same entry.
 *
 * @param name - the option of `createNode` that `callback` belongs to.
 * @param describe - returns a short text for the argument of `callback`. This text is printed too,
 *   so that it is not lost.
 */
export function guardCallback<Argument>(
  name: string,
  callback: (argument: Argument) => unknown,
  describe: (argument: Argument) => string,
): (argument: Argument) => void {
  const run = async (argument: Argument): Promise<void> => {
    try {
      // The callback may be an async function, which rejects instead of throwing.
      await callback(argument);
    } catch (thrown) {
      const message = `${name} threw an error: ${describeThrown(thrown)}. It was called with: ${describe(argument)}. The node continues. Correct the function that createNode gets as ${name}.`;
      printNodeError(
        new QuorateError("BAD_OPTION", message, { outcome: "not-applied", detail: { option: name }, cause: thrown }),
      );
    }
  };
  return (argument) => void run(argument);
}
