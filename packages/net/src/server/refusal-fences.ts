/**
 * Keeps pipelined calls to the main group from overtaking one that the client must send again. A node may refuse a call,
 * and be elected or have room before the next one arrives. `CallOrder` is the client's half.
 *
 * 1. A refusal that clients retry raises a fence for its session, on this connection.
 * 2. The fence refuses the calls with higher numbers in the same way, except urgent ones.
 * 3. It falls when the client goes back to a refused call, or has released them all.
 *
 * Invariant: a fence never refuses a call twice, so clients make progress.
 */
import { QuorateError } from "@quorate/base";
import { type CallFrame, FINAL_CODES } from "@quorate/client";
import { isUrgent } from "@quorate/machine";
import { isSettled } from "./port-context.ts";

/** For sessions that never return. The connection of a relay outlives many. */
const FENCE_LIFETIME_MS = 60_000;
/** Bounds the memory of a connection. A relay reaches this if many short-lived clients are refused. */
const FENCES_MAX = 4_096;

interface Fence {
  readonly cause: QuorateError;
  /** Set by the first `removeExpired`. */
  endMs?: number;
  highestRefused: number;
}

export class RefusalFences {
  readonly #bySession = new Map<number, Fence>();
  /** Whether a refusal has found no capacity for its fence. The connection must then take no further call. */
  hasOverflowed = false;

  /** Must be called for each call that arrives. Returns the error to refuse it with; null if it may pass. */
  check(call: CallFrame): QuorateError | null {
    const fence = this.#bySession.size === 0 ? undefined : this.#bySession.get(call.session);
    if (fence === undefined || !isOrdered(call)) return null;
    if (call.number <= fence.highestRefused || call.releasedTo >= fence.highestRefused) {
      this.#bySession.delete(call.session);
      return null;
    }
    const { code, message } = fence.cause;
    return new QuorateError(code, `an earlier call must be sent again first: ${message}`, {
      outcome: "not-applied",
      cause: fence.cause,
    });
  }

  /** Must be called for each refusal that the client is sent, including those of `check`. */
  noteRefusal(call: CallFrame, cause: QuorateError): void {
    if (isSettled(cause) || FINAL_CODES.has(cause.code) || !isOrdered(call)) return;
    const fence = this.#bySession.get(call.session);
    if (fence !== undefined) fence.highestRefused = Math.max(fence.highestRefused, call.number);
    else if (this.#bySession.size >= FENCES_MAX) this.hasOverflowed = true;
    else this.#bySession.set(call.session, { cause, highestRefused: call.number });
  }

  removeExpired(nowMs: number): void {
    for (const [session, fence] of this.#bySession) {
      fence.endMs ??= nowMs + FENCE_LIFETIME_MS;
      if (fence.endMs <= nowMs) this.#bySession.delete(session);
    }
  }
}

function isOrdered({ group, session, machine, command }: CallFrame): boolean {
  return group === 1 && session !== 0 && !isUrgent(machine, command);
}
