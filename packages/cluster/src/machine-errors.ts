import { describeThrown, type MachineFault, QuorateError } from "@quorate/machine";
import { MAIN_GROUP } from "@quorate/ranges";

/**
 * Minimum time in milliseconds between two reports of errors that one state machine throws in the
 * same function, such as `apply`. Errors in between are only counted.
 */
const REPORT_INTERVAL_MS = 10_000;

/** Counts the errors that state machines throw, and reports them at a limited rate. */
export class MachineErrors {
  /** Number of errors since the node started. */
  count = 0;
  /** Description of the latest error; empty if there is none. */
  lastError = "";
  readonly #report: (error: QuorateError) => void;
  readonly #reportedMs = new Map<string, number>();

  constructor(report: (error: QuorateError) => void) {
    this.#report = report;
  }

  /** @param group - the group whose machine threw. */
  add(group: number, { machine, during, revision, request, error }: MachineFault): void {
    this.count += 1;
    const where = group === MAIN_GROUP ? "" : ` of group ${group}`;
    const what = `machine "${machine}"${where} threw in ${during} at revision ${revision}`;
    this.lastError = `${what}: ${describeThrown(error)}`;
    const nowMs = performance.now();
    const key = `${machine} ${during}`;
    if (nowMs - (this.#reportedMs.get(key) ?? -Infinity) < REPORT_INTERVAL_MS) return;
    this.#reportedMs.set(key, nowMs);
    this.#report(
      new QuorateError(
        "MACHINE_FAULT",
        "applied",
        this.lastError,
        { group, machine, during, revision },
        request,
        error,
      ),
    );
  }
}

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
