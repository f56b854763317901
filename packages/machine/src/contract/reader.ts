/** By the bytes of the query, which pass through all wrappers of a replica. Users may implement those. */
const readers = new WeakMap<Uint8Array, Reader>();

/** The client that waits for one read. Those who queue the read take turns by its connection, and drop it if it gives up. */
export class Reader {
  /** Names its connection. */
  readonly caller: string;
  hasGivenUp = false;
  readonly #listeners: (() => void)[] = [];

  constructor(caller: string) {
    this.caller = caller;
  }

  static of(query: Uint8Array): Reader | undefined {
    return readers.get(query);
  }

  waitFor(query: Uint8Array): void {
    readers.set(query, this);
  }

  /** Calls `listener` at once if the client has given up already. */
  onGiveUp(listener: () => void): void {
    if (this.hasGivenUp) listener();
    else this.#listeners.push(listener);
  }

  giveUp(): void {
    this.hasGivenUp = true;
    for (const listener of this.#listeners.splice(0)) listener();
  }
}
