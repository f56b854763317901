import type { Clock } from "@quorate/base";

const SLICE_MS = 10;

/** Keeps a backlog for a synchronous store from blocking the event loop, and with it the leases of the process. */
export class Pacer {
  readonly #clock: Clock;
  #sliceEndMs: number;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#sliceEndMs = clock.nowMs() + SLICE_MS;
  }

  get isDue(): boolean {
    return this.#clock.nowMs() >= this.#sliceEndMs;
  }

  async yield(): Promise<void> {
    await new Promise<void>((resolve) => this.#clock.after(0, resolve));
    this.#sliceEndMs = this.#clock.nowMs() + SLICE_MS;
  }
}
