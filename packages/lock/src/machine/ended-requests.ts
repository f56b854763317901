import { ENDED_REQUESTS_MAX, ENDED_REQUESTS_MS } from "./limits.ts";

export const ENDED_PAGE_LENGTH_MAX = 1_000;

/** Requests that have ended one after the other. They are stored and forgotten together. */
export interface EndedPage {
  /** The log time of the latest end. */
  readonly endedAtMs: number;
  readonly secrets: readonly string[];
}

/**
 * The tombstones of the requests with a `requestId` that have ended, which refuse their late copies (lock rule 14).
 *
 * A tombstone stays for at least `ENDED_REQUESTS_MS`, or until `ENDED_REQUESTS_MAX` later ones exist. Only a new one
 * removes old ones, so an idle log needs no step for that.
 */
export class EndedRequests {
  /** Oldest first. Only the last one changes. */
  readonly #pages: { endedAtMs: number; readonly secrets: string[] }[];
  readonly #secrets: Set<string>;

  constructor(pages: readonly EndedPage[]) {
    this.#pages = pages.map(({ endedAtMs, secrets }) => ({ endedAtMs, secrets: [...secrets] }));
    this.#secrets = new Set(pages.flatMap(({ secrets }) => secrets));
  }

  has(secret: string): boolean {
    return this.#secrets.has(secret);
  }

  add(secret: string, logTimeMs: number): void {
    this.#forgetOldPages(logTimeMs);
    if (this.#secrets.has(secret)) return;
    let page = this.#pages.at(-1);
    if (page === undefined || page.secrets.length === ENDED_PAGE_LENGTH_MAX)
      this.#pages.push((page = { endedAtMs: logTimeMs, secrets: [] }));
    // A decoded text may be a slice, which would keep all texts of its command in memory.
    const ownCopy = Uint8Array.fromHex(secret).toHex();
    page.secrets.push(ownCopy);
    page.endedAtMs = Math.max(page.endedAtMs, logTimeMs);
    this.#secrets.add(ownCopy);
  }

  /** Later changes do not affect the result. */
  listPages(): readonly EndedPage[] {
    const last = this.#pages.at(-1);
    return last === undefined ? [] : this.#pages.with(-1, { ...last, secrets: [...last.secrets] });
  }

  #forgetOldPages(logTimeMs: number): void {
    for (let page = this.#pages[0]; page !== undefined; page = this.#pages[0]) {
      const laterCount = this.#secrets.size - page.secrets.length;
      if (logTimeMs - page.endedAtMs <= ENDED_REQUESTS_MS && laterCount < ENDED_REQUESTS_MAX) return;
      for (const secret of page.secrets) this.#secrets.delete(secret);
      this.#pages.shift();
    }
  }
}
