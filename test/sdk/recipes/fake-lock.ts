import type { HeldLockState } from "quorate";

/** A lock whose state the test sets. */
export class FakeLock {
  readonly names = ["demo"];
  readonly token = 1;
  state: HeldLockState = "held";
  #listener: () => void = () => undefined;

  onState(listener: () => void): () => void {
    this.#listener = listener;
    return () => undefined;
  }

  become(state: HeldLockState): void {
    this.state = state;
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
