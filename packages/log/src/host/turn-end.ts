import type { Clock } from "@quorate/base";

/**
 * Lets the log start its write at the end of the host's turn that has appended the records. `Clock.endOfTurn` would
 * wait for another pass of the event loop, in which no record can join them.
 */
export class TurnEnd {
  readonly #clock: Pick<Clock, "endOfTurn">;
  isInTurn = false;
  #waiting: (() => void) | null = null;

  constructor(clock: Pick<Clock, "endOfTurn">) {
    this.#clock = clock;
  }

  /** Calls `run` at the end of the present turn of the host, or else at the end of that of the event loop. */
  readonly schedule = (run: () => void): void => {
    if (this.isInTurn && this.#waiting === null) this.#waiting = run;
    else this.#clock.endOfTurn(run);
  };

  end(): void {
    const run = this.#waiting;
    this.isInTurn = false;
    this.#waiting = null;
    run?.();
  }
}
