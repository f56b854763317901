/** Counts the HTTP replies of each server. Clients catch errors and ignore statuses, so a broken service would pass. */

const NO_REPLY = "no reply";
/** The reply proper follows these. 101 ends the HTTP of its connection. */
const INTERIM = new Set(["100", "102", "103"]);

export class ReplyTally {
  /** By server and status. A request counts as `NO_REPLY` until its server answers. */
  readonly #counts = new Map<string, Map<string, number>>();

  noteRequest(server: string): void {
    this.#add(server, NO_REPLY, 1);
  }

  noteReply(server: string, status: string): void {
    if (INTERIM.has(status)) return;
    this.#add(server, status, 1);
    if ((this.#counts.get(server)!.get(NO_REPLY) ?? 0) > 0) this.#add(server, NO_REPLY, -1);
  }

  add(other: ReplyTally): void {
    for (const [server, counts] of other.#counts)
      for (const [status, count] of counts) this.#add(server, status, count);
  }

  get hasSuccess(): boolean {
    return [...this.#counts.values()].some(hasSuccess);
  }

  /** Returns null if a request has succeeded, or none was sent. */
  describeTotalMiss(): string | null {
    if (this.#counts.size === 0 || this.hasSuccess) return null;
    const advice = "Check the paths, the credentials and env. If all requests are meant to fail, add one that succeeds";
    return `no request has got a status below 400, so nothing was tested. ${this.listServers().join(". ")}. ${advice}`;
  }

  listServers(): string[] {
    return Array.from(this.#counts, ([server, counts]) => {
      const statuses = [...counts].filter(([, count]) => count > 0).map(([status, count]) => `${status} × ${count}`);
      return `Replies of ${server}: ${statuses.sort().join(", ")}${hasSuccess(counts) ? "" : " (it never succeeded)"}`;
    });
  }

  #add(server: string, status: string, count: number): void {
    const counts = this.#counts.getOrInsertComputed(server, () => new Map());
    counts.set(status, (counts.get(status) ?? 0) + count);
  }
}

function hasSuccess(counts: ReadonlyMap<string, number>): boolean {
  return [...counts.keys()].some((status) => Number(status) < 400);
}
