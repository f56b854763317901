/** Finds the ports at which nothing has ever listened. Clients catch the errors of requests, so a wrong port would pass. */
export class PortTally {
  /** As `host:port`. */
  readonly #accepting = new Set<string>();
  /** With the addresses at which the host has listened instead. */
  readonly #refusing = new Map<string, string>();

  noteAccepted(target: string): void {
    this.#accepting.add(target);
  }

  noteRefused(target: string, listening: string): void {
    this.#refusing.set(target, listening || (this.#refusing.get(target) ?? ""));
  }

  add(other: PortTally): void {
    for (const target of other.#accepting) this.noteAccepted(target);
    for (const [target, listening] of other.#refusing) this.noteRefused(target, listening);
  }

  /** Returns null if a connection was accepted, or none was tried. */
  describeTotalMiss(): string | null {
    if (this.#accepting.size > 0 || this.#refusing.size === 0) return null;
    return `all connections were refused, so nothing was tested: ${this.listRefusing().join(", ")}. Check the port, and let the server listen at 0.0.0.0`;
  }

  listRefusing(): string[] {
    return [...this.#refusing]
      .filter(([target]) => !this.#accepting.has(target))
      .map(
        ([target, listening]) => `${target} (it ${listening === "" ? "does not listen" : `listens at ${listening}`})`,
      );
  }
}
