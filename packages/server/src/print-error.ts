import type { QuorateError } from "@quorate/machine";

/** Prints an error that the node survives, with the stack trace if a state machine threw it. */
export function printNodeError(error: QuorateError): void {
  const { cause } = error;
  const stack = cause instanceof Error && cause.stack !== undefined ? `\n${cause.stack}` : "";
  printLine(`${error.message}${stack}`);
}

/** Prints a line to standard error, for a program that has not set a callback. */
export function printLine(text: string): void {
  const { stderr } = process;
  const ignore = (): void => undefined;
  // Without a listener, the process would end if standard error is a file on a full disk. The stream
  // emits the error right after the callback.
  stderr.on("error", ignore);
  stderr.write(`quorate: ${text}\n`, () => setImmediate(() => stderr.off("error", ignore)));
}
