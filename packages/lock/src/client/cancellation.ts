import { forwardAbort, onAbort, QuorateError } from "@quorate/base";

import { joinNames } from "./errors.ts";
import { type DiagnosedRequest, outageOf, type WaitDiagnosis } from "./wait-diagnosis.ts";

type Acquisition = DiagnosedRequest & { readonly signal: AbortSignal | undefined };

/**
 * Controllers that have not aborted, for the next acquisitions. In Node, a new signal and its first
 * listener cost a third of what the client spends on a lock.
 */
const spareControllers: AbortController[] = [];
const SPARE_CONTROLLERS_MAX = 256;

function createController(): AbortController {
  const controller = new AbortController();
  // This callback keeps the listener of the signal in place.
  onAbort(controller.signal, () => undefined);
  return controller;
}

/** Combines the timeout and the caller's signal into one signal. */
export class Cancellation {
  readonly signal: AbortSignal;
  readonly deadlineMs: number;
  readonly #acquisition: Acquisition;
  readonly #controller: AbortController;
  readonly #stopTimer: () => void;
  readonly #stopForwarding: () => void;
  #isTimedOut = false;

  constructor(acquisition: Acquisition) {
    const { clock, timeoutMs, signal } = acquisition;
    const controller = spareControllers.pop() ?? createController();
    this.#acquisition = acquisition;
    this.#controller = controller;
    this.signal = controller.signal;
    this.deadlineMs = timeoutMs === 0 ? Infinity : clock.nowMs() + timeoutMs;
    this.#stopForwarding = forwardAbort(signal === undefined ? [] : [signal], controller);
    this.#stopTimer =
      timeoutMs === 0
        ? () => {}
        : clock.after(timeoutMs, () => {
            this.#isTimedOut = true;
            controller.abort();
          });
  }

  end(): void {
    this.#stopTimer();
    this.#stopForwarding();
    if (!this.signal.aborted && spareControllers.length < SPARE_CONTROLLERS_MAX)
      spareControllers.push(this.#controller);
  }

  /**
   * Returns the error to throw: `DEADLINE` or `ABORTED` if the timeout or the caller's signal
   * caused `error`, or if the client has shed the command; else `error` itself.
   */
  async errorToThrow(error: unknown, diagnosis: WaitDiagnosis): Promise<unknown> {
    const isCancellation = !(error instanceof QuorateError) || error.code === "ABORTED" || error.code === "DEADLINE";
    const { clock, timeoutMs, signal } = this.#acquisition;
    // Programs expect `DEADLINE` if they get no lock in time, and a shed command only foresees that.
    if (error instanceof QuorateError && error.detail["shedBy"] === "client")
      return diagnosis.createError("in time (this client is overloaded)", error);
    // The acquire command has the same deadline, and its timer may fire first.
    const hasCommandExpired = !this.signal.aborted && clock.nowMs() >= this.deadlineMs;
    if (!hasCommandExpired && !(this.signal.aborted && isCancellation)) return error;
    if ((this.#isTimedOut || hasCommandExpired) && signal?.aborted !== true)
      return diagnosis.createError(`within ${timeoutMs} ms`, error);
    const names = joinNames(this.#acquisition);
    const detail = { lock: names, ...outageOf(error) };
    const message = `Acquiring ${names}: the signal fired. The request is withdrawn in the background. ${detail.outage ?? ""}`;
    return new QuorateError("ABORTED", message.trimEnd(), { outcome: "not-applied", detail, cause: error });
  }
}
