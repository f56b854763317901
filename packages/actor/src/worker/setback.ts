/**
 * Remembers that this worker could not activate one actor, and sends its calls to the other workers (actor rule 8).
 *
 * 1. The calls that waited for the activation get its error as `retry`, so their callers try the other workers.
 * 2. A later call is deferred: it gets `retry` at once. Only if it comes back does this worker try again.
 * 3. A call that keeps coming back after a failure gets the error as `failed`. That ends it if the other workers are unreachable.
 *
 * Safety depends on nothing here: no refused call has reached `handle`.
 */
import type { Code, QuorateError } from "@quorate/base";
import type { CallReply, CallRequest } from "../messages.ts";
import type { WorkerContext } from "./context.ts";
import { callIdOf, OBJECTION_LEASES } from "./handover.ts";

/**
 * How many more times a failed call gets `retry`. A caller asks each worker once per round, and the previous owner may use
 * up the first round with its redirect.
 */
const RETRIES = 2;
const CALLS_MAX = 10_000;

export class Setback {
  readonly #context: WorkerContext;
  /** By call: that it was deferred, or how many retries it has left after a failure. */
  readonly #calls = new Map<string, "deferred" | number>();
  #failure: { readonly code: Code; readonly reason: string; readonly endMs: number } | null = null;

  constructor(context: WorkerContext) {
    this.#context = context;
  }

  get isRecent(): boolean {
    return this.#failure !== null && this.#context.clock.nowMs() < this.#failure.endMs;
  }

  /** @param requests - those that waited for the activation. */
  noteFailure({ code, message }: QuorateError, requests: readonly CallRequest[]): void {
    const { clock, leaseMs } = this.#context;
    this.#failure = { code, reason: message, endMs: clock.nowMs() + OBJECTION_LEASES * leaseMs };
    for (const callId of requests.map(callIdOf))
      if (typeof this.#calls.get(callId) !== "number") this.#remember(callId, RETRIES);
  }

  clear(): void {
    this.#failure = null;
    this.#calls.clear();
  }

  /** Returns the reply to a request, or null if this worker should try to serve it. */
  refusal(request: CallRequest): CallReply | null {
    if (!this.isRecent) return null;
    const { code, reason } = this.#failure!;
    const callId = callIdOf(request);
    const retries = this.#calls.get(callId);
    if (retries === "deferred") return null;
    if (retries === 0) return { kind: "failed", code, reason, mayBeSaved: false };
    this.#remember(callId, retries === undefined ? "deferred" : retries - 1);
    return {
      kind: "retry",
      code,
      reason,
      mayBeSaved: false,
      activation: retries === undefined ? "deferred" : "failed",
    };
  }

  #remember(callId: string, state: "deferred" | number): void {
    this.#calls.delete(callId);
    this.#calls.set(callId, state);
    if (this.#calls.size > CALLS_MAX) this.#calls.delete(this.#calls.keys().next().value!);
  }
}
