/** What a run has learned about the user's code, so that its faults fit that code. */
import type { ClientStep } from "./client-step.ts";

/** The lock delay, and time for another client to do some work. */
export const TAKEOVER_MS = 1_600;
const LIFETIME_MS_MAX = 30_000;

export class Habits {
  /** The clients that watch keys, or read their past. */
  readonly historyUsers: Set<number> = new Set();
  /** The clients that have read at the level `stale`. */
  readonly staleReaders: Set<number> = new Set();
  /** The clients that share code with another one. */
  readonly rivals: Set<number> = new Set();
  /** The clients that have been at each place. */
  readonly #visitors = new Map<string, Set<number>>();
  #lifetimeMs: number;

  constructor(lifetimeMs: number) {
    this.#lifetimeMs = lifetimeMs;
  }

  /** If a client is gone for this long, another one takes over its locks and jobs. */
  get takeoverMs(): number {
    return this.#lifetimeMs + TAKEOVER_MS;
  }

  /** Learns of a time to live or a lock delay that the user's code has asked for. */
  noteLifetime(ms: number): void {
    if (ms <= LIFETIME_MS_MAX) this.#lifetimeMs = Math.max(this.#lifetimeMs, ms);
  }

  noteVisit({ client, place, begins }: ClientStep): void {
    if (begins === "life") return;
    const visitors = this.#visitors.getOrInsertComputed(place, () => new Set());
    visitors.add(client);
    if (visitors.size > 1) for (const visitor of visitors) this.rivals.add(visitor);
  }
}
