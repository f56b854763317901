import type { QuorateError } from "@quorate/base";
import { escapeControls, escapeControlsInLines } from "@quorate/io";

/** Prints an error that the node survives, with the stack trace if a state machine threw it. */
export function printNodeError(error: QuorateError): void {
  const { cause } = error;
  printLine(error.message, cause instanceof Error ? cause.stack : undefined);
}

/** Prints a line to standard error, for a program that has not set a callback. */
export function printLine(line: string, stack?: string): void {
  const { stderr } = process;
  // A state machine may put a user's text into its error. Indented, it cannot pass for a line of the node.
  const parts = stderr.isTTY
    ? [escapeControls(line), stack && escapeControlsInLines(stack).replace(/^/gm, "  ")]
    : [line, stack];
  const text = parts.filter((part) => part !== undefined).join("\n");
  const ignore = (): void => undefined;
  // Without a listener, the process would end if standard error is a file on a full disk. The stream
  // emits the error right after the callback.
  stderr.on("error", ignore);
  stderr.write(`quorate: ${text}\n`, () => setImmediate(() => stderr.off("error", ignore)));
}
