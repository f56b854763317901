/** Names the connections of one client to a database: `web`, or `web #1` and `web #2` if two were ever open at once. */
export class ConnectionNames {
  readonly #open = new Set<number>();
  #count = 0;
  #haveOverlapped = false;

  /** Returns the number of a new connection. */
  add(): number {
    this.#haveOverlapped ||= this.#open.size > 0;
    this.#open.add(++this.#count);
    return this.#count;
  }

  close(number: number): void {
    this.#open.delete(number);
  }

  /** Returns what follows the client's name. It is final only when the run has ended. */
  suffixOf(number: number): string {
    return this.#haveOverlapped ? ` #${number}` : "";
  }
}
