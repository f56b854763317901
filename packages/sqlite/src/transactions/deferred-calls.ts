/** The calls of one replica that were made, but may still be cancelled. They start in order, and before any later call. */
export class DeferredCalls {
  readonly #calls = new Set<() => void>();

  /** @param call - starts in a microtask at the latest. It must not throw. */
  add(call: () => void): void {
    this.#calls.add(call);
    queueMicrotask(() => this.startAll());
  }

  cancel(call: () => void): void {
    this.#calls.delete(call);
  }

  startAll(): void {
    if (this.#calls.size === 0) return;
    // Each call comes here again, and must not start its successors ahead of itself.
    const calls = [...this.#calls];
    this.#calls.clear();
    for (const call of calls) call();
  }
}
