import { brandClass } from "./brand-class.ts";

/**
 * Stable codes of `CheckError`.
 * - `BAD_FORMAT`: a line of a history cannot be read.
 * - `BAD_HISTORY`: the operations contradict each other, for example if a call returns before it
 *   began.
 * - `BAD_MODEL`: the model is unknown, or does not know an operation.
 * - `BAD_OPTION`: an option is out of bounds.
 */
export type CheckCode = "BAD_FORMAT" | "BAD_HISTORY" | "BAD_MODEL" | "BAD_OPTION";

/**
 * Thrown if the input cannot be checked at all. It is the only error of this package. If a history
 * can be checked but is not linearizable, the check returns a verdict instead.
 */
export class CheckError extends Error {
  readonly code: CheckCode;
  /** Line number in the text that was read, from 1; 0 if there is no text. */
  readonly line: number;

  constructor(code: CheckCode, message: string, line: number = 0) {
    super(line > 0 ? `line ${line}: ${message}` : message);
    this.name = "CheckError";
    this.code = code;
    this.line = line;
  }

  static {
    brandClass(this, "CheckError");
  }
}

/** @throws CheckError `BAD_OPTION` if `options` has any field but `known`. */
export function refuseOtherOptions(functionName: string, options: object, known: string): void {
  const unknown = Object.keys(options).find((name) => name !== known);
  if (unknown !== undefined)
    throw new CheckError(
      "BAD_OPTION",
      `${functionName}: the option "${unknown}" is unknown. Its only option is ${known}.`,
    );
}
