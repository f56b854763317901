/** The exit codes by which `lock run`, `elect` and the commands for leases tell a script what has happened. */
import { constants } from "node:os";

/** No cluster can be reached. This is EX_UNAVAILABLE in `sysexits.h`. */
export const EXIT_NO_CLUSTER = 69;
export const EXIT_LOCK_BUSY = 75;
/** The lock was lost, or is not held. */
export const EXIT_LOCK_LOST = 76;

/** If a signal ends a command, the exit code is this number plus the number of the signal. */
export const SIGNAL_EXIT_CODE = 128;

/** Signals that ask a program to end. */
export const END_SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP", "SIGQUIT"] as const;

/** Catches `END_SIGNALS` until it is disposed of, so that a wait for a lock can end in order. */
export class Interruption implements Disposable {
  readonly #controller = new AbortController();
  #exitCode: number | null = null;
  readonly #interrupt = (signal: NodeJS.Signals): void => {
    this.#exitCode ??= SIGNAL_EXIT_CODE + constants.signals[signal];
    this.#controller.abort();
  };

  constructor() {
    for (const signal of END_SIGNALS) process.on(signal, this.#interrupt);
  }

  get signal(): AbortSignal {
    return this.#controller.signal;
  }

  /** Null until a signal has arrived. */
  get exitCode(): number | null {
    return this.#exitCode;
  }

  [Symbol.dispose](): void {
    for (const signal of END_SIGNALS) process.off(signal, this.#interrupt);
  }
}
