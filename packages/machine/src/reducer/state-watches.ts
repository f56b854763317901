import type { Watcher } from "../contract/state-machine.ts";

/**
 * All watches of one state. Each watch first returns the present state, and then the newest state
 * whenever there is a new one. It skips states that were replaced before the reader called `pull`.
 * A new state must be a new object, since states are compared by reference.
 */
export class StateWatches<State> {
  readonly #wakeCallbacks = new Set<() => void>();
  #repeats = 0;

  get size(): number {
    return this.#wakeCallbacks.size;
  }

  open(read: () => State, wake: () => void): Watcher<State> {
    // A new function for each watcher, since a Set would merge two watchers with the same callback.
    const wakeThis = (): void => wake();
    this.#wakeCallbacks.add(wakeThis);
    let lastReported: { readonly state: State; readonly repeats: number } | null = null;
    return {
      pull: () => {
        const state = read();
        if (lastReported !== null && lastReported.state === state && lastReported.repeats === this.#repeats) return [];
        lastReported = { state, repeats: this.#repeats };
        return [state];
      },
      close: () => void this.#wakeCallbacks.delete(wakeThis),
    };
  }

  /** Lets all watches report the state again. */
  repeat(): void {
    this.#repeats++;
    this.wake();
  }

  wake(): void {
    for (const wake of this.#wakeCallbacks) wake();
  }
}
