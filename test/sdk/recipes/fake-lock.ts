import { QuorateError } from "@quorate/base";
import type { HeldLockState } from "quorate";

/** A lock whose state the test sets. */
export class FakeLock {
  readonly names = ["demo"];
  readonly token = 1;
  readonly #loss = new AbortController();
  readonly signal = this.#loss.signal;
  state: HeldLockState = "held";
  #listener: () => void = () => undefined;

  onState(listener: () => void): () => void {
    this.#listener = listener;
    return () => undefined;
  }

  become(state: HeldLockState): void {
    this.state = state;
    if (state === "lost")
      this.#loss.abort(new QuorateError("LOCK_LOST", "The lock demo is not held.", { outcome: "not-applied" }));
    this.#listener();
  }

  remainingMs(): number {
    return this.state === "held" ? 10_000 : 0;
  }

  release(): Promise<void> {
    this.state = "released";
    return Promise.resolve();
  }
}
