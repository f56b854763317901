import { APP_MACHINE } from "@quorate/app";
import { type Clock, describeThrown, QuorateError } from "@quorate/base";
import type { MachineFault } from "@quorate/machine";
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
  readonly #clock: Clock;
  readonly #report: (error: QuorateError) => void;
  readonly #reportedMs = new Map<string, number>();

  constructor(clock: Clock, report: (error: QuorateError) => void) {
    this.#clock = clock;
    this.#report = report;
  }

  /** @param group - the group whose machine threw. */
  add(group: number, { machine, during, revision, request, error, key: room }: MachineFault): void {
    this.count += 1;
    const where = group === MAIN_GROUP ? "" : ` of group ${group}`;
    const forKey = room === undefined ? "" : ` for key ${JSON.stringify(room)}`;
    const what =
      machine === APP_MACHINE && room !== undefined
        ? `room ${JSON.stringify(room)} threw in ${during}${during === "advance" ? " (its timer)" : ""}`
        : `machine "${machine}"${where} threw in ${during} at revision ${revision}${forKey}`;
    this.lastError = `${what}: ${describeThrown(error)}`;
    const nowMs = this.#clock.nowMs();
    const key = `${machine} ${during}`;
    if (nowMs - (this.#reportedMs.get(key) ?? -Infinity) < REPORT_INTERVAL_MS) return;
    this.#reportedMs.set(key, nowMs);
    this.#report(
      new QuorateError("MACHINE_FAULT", this.lastError, {
        outcome: "applied",
        detail: { group, machine, during, revision, ...(room === undefined ? {} : { key: room }) },
        request,
        cause: error,
      }),
    );
  }
}
