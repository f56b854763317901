/** Ends the pause of one client at a step of another, so that the two meet between given lines. */

/** Returns whether the wait is over. */
type Listener = (client: number, places: readonly string[]) => boolean;

export class StepWaits {
  readonly #listeners = new Set<Listener>();

  /** Returns whether the step has ended a wait. It may have several names as a place. */
  noteStep(client: number, places: readonly string[]): boolean {
    const ended = [...this.#listeners].filter((listener) => listener(client, places));
    for (const listener of ended) this.#listeners.delete(listener);
    return ended.length > 0;
  }

  /**
   * Calls `then` after `steps` more steps of others. Returns the function that cancels the wait.
   *
   * @param place - if given, only the steps of the first client that comes there count, from then on.
   */
  wait(steps: number, place: string | null, then: () => void): () => void {
    let left = steps;
    let rival: number | null = null;
    const listener: Listener = (client, reached) => {
      if (place !== null && reached.includes(place)) rival ??= client;
      if ((place !== null && client !== rival) || left-- > 0) return false;
      then();
      return true;
    };
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }
}
