/**
 * Moves one actor to its home, the worker that rendezvous hashing chooses for it (actor rule 7).
 *
 * 1. The owner learns from each request which workers the caller reaches.
 * 2. If no caller objects to the home, the owner unloads and releases the actor between two messages.
 * 3. It redirects each call to the home once, because callers remember it as the owner. The home acquires the actor.
 * 4. A call that comes back is served as usual, so a home that does not serve costs only a detour.
 *
 * Safety depends on nothing here: the machine sees an ordinary `release` and `acquire`.
 */
import type { CallRequest } from "../messages.ts";
import type { WorkerContext } from "./context.ts";

/** For this many leases, the home must have been announced, and the actor must have been here. */
const SETTLE_LEASES = 2;
export const OBJECTION_LEASES = 30;
const URLS_MAX = 16;

/** One announcement of a worker. It was made between `absentAtMs` and `seenAtMs`. */
export interface AnnouncedWorker {
  readonly url: string;
  readonly revision: number;
  readonly absentAtMs: number;
  readonly seenAtMs: number;
}

interface Redirects {
  readonly url: string;
  readonly calls: Set<string>;
  endMs: number;
}

export class Handover {
  readonly #context: WorkerContext;
  /** By URL: when a caller last preferred this worker. */
  readonly #preferredAtMs = new Map<string, number>();
  /** By URL: when a caller last failed to reach this worker. */
  readonly #failedAtMs = new Map<string, number>();
  #redirects: Redirects | null = null;
  /** Doubles with each attempt, so that an actor that comes back stays ever longer. */
  #stayMs: number;
  #acquiredAtMs = 0;

  constructor(context: WorkerContext) {
    this.#context = context;
    this.#stayMs = SETTLE_LEASES * context.leaseMs;
  }

  get isRedirecting(): boolean {
    return this.#redirects !== null && this.#context.clock.nowMs() < this.#redirects.endMs;
  }

  noteRequest(request: CallRequest): void {
    remember(this.#preferredAtMs, request.prefers, this.#context.clock.nowMs());
    if (request.unreachable !== undefined) this.#noteFailure(request.unreachable);
  }

  noteAcquired(): void {
    this.#acquiredAtMs = this.#context.clock.nowMs();
    this.#redirects = null;
  }

  noteHome(url: string): void {
    if (this.#redirects?.url !== url) this.#redirects = null;
  }

  mayMoveTo(home: AnnouncedWorker): boolean {
    const { clock, leaseMs, url } = this.#context;
    const nowMs = clock.nowMs();
    if (home.url === url || nowMs < home.seenAtMs + SETTLE_LEASES * leaseMs) return false;
    if (nowMs < this.#acquiredAtMs + this.#stayMs) return false;
    const failedAtMs = this.#failedAtMs.get(home.url) ?? -Infinity;
    if (failedAtMs >= home.absentAtMs && nowMs < failedAtMs + OBJECTION_LEASES * leaseMs) return false;
    // Callers get one lease to learn of the home.
    const sinceMs = Math.max(home.seenAtMs + leaseMs, nowMs - OBJECTION_LEASES * leaseMs);
    return [...this.#preferredAtMs].every(([preferred, atMs]) => preferred === home.url || atMs < sinceMs);
  }

  /** Call it once the actor is released. */
  beginRedirects(url: string): void {
    const { clock, idleMs } = this.#context;
    this.#redirects = { url, calls: new Set(), endMs: clock.nowMs() + idleMs };
    this.#stayMs *= 2;
  }

  /** Returns the URL to which a request is redirected, or null if this worker should try to serve it. */
  redirect(request: CallRequest): string | null {
    const redirects = this.#redirects;
    if (redirects === null || !this.isRedirecting) return null;
    const { url, calls } = redirects;
    const callId = callIdOf(request);
    if (calls.has(callId)) {
      this.#noteFailure(url);
      return null;
    }
    if (request.unreachable === url || request.prefers !== url) return null;
    // The home is about to acquire the actor. From then on, the machine names the owner.
    if (calls.size === 0) redirects.endMs = this.#context.clock.nowMs() + this.#context.leaseMs;
    calls.add(callId);
    return url;
  }

  #noteFailure(url: string): void {
    remember(this.#failedAtMs, url, this.#context.clock.nowMs());
  }
}

export function callIdOf({ call }: CallRequest): string {
  return `${call.caller}-${call.number}`;
}

function remember(byUrl: Map<string, number>, url: string, atMs: number): void {
  byUrl.delete(url);
  byUrl.set(url, atMs);
  if (byUrl.size > URLS_MAX) byUrl.delete(byUrl.keys().next().value!);
}
