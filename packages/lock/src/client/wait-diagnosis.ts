/**
 * Finds out why a lock is not granted, for the error at the deadline.
 *
 * 1. The log answers that the lock is busy. Without that answer, the cluster is at fault.
 * 2. Shortly before the deadline, the client describes the locks. That needs the same right as acquiring them.
 *    A lock request that is granted earlier costs no read, and waiters share their reads.
 * 3. At the deadline, the error waits briefly for that read. If it stays unanswered, the cluster has failed meanwhile.
 */
import { type Clock, type Detail, errorWithReason, QuorateError } from "@quorate/base";

import type { Want } from "../machine/lock-request.ts";
import { type Blocker, findBlocker } from "./blocker.ts";
import type { SharedListings } from "./shared-listings.ts";

/** The read begins at most this long before the deadline. Another waiter's read will do if it is at most this much older. */
const LEAD_MS = 500;
/** The error comes at most this long after the deadline. */
const GRACE_MS = 200;

const WORDS = {
  "lock-busy": "the lock is busy",
  "lock-held-by-self": "this client holds the lock itself",
  "lock-unanswered": "the cluster did not answer about the lock",
} as const;

export interface DiagnosedRequest {
  readonly clock: Clock;
  readonly requestNumber: number;
  /** The locks to acquire, sorted by name. */
  readonly wants: readonly Want[];
  readonly timeoutMs: number;
  readonly listings: SharedListings;
}

/** `busy` means that the holder is not known. */
type Finding = Blocker | "busy" | "unanswered";

export class WaitDiagnosis {
  readonly #request: DiagnosedRequest;
  readonly #deadlineMs: number;
  #busy: { readonly session: number; readonly atMs: number; readonly logTimeMs: number } | null = null;
  #reading: Promise<Finding> | null = null;
  /** Cancels the timer, or the read that it has started. */
  #cancel: (() => void) | null = null;

  constructor(request: DiagnosedRequest) {
    this.#request = request;
    this.#deadlineMs = request.timeoutMs === 0 ? Infinity : request.clock.nowMs() + request.timeoutMs;
  }

  /** The log has queued the lock request of this session, or has refused one that must not wait. */
  noteBusy(session: number, logTimeMs: number): void {
    const { clock, timeoutMs } = this.#request;
    this.#busy = { session, atMs: clock.nowMs(), logTimeMs };
    if (this.#deadlineMs === Infinity) return;
    this.#cancel?.();
    const readAtMs = this.#deadlineMs - Math.min(LEAD_MS, timeoutMs / 2);
    this.#cancel = clock.after(Math.max(0, readAtMs - clock.nowMs()), () => void (this.#reading = this.#read(session)));
  }

  end(): void {
    this.#cancel?.();
  }

  /**
   * @param limit - follows the words "not granted".
   * @param cause - the error of the step that the deadline has interrupted.
   */
  async createError(limit: string, cause?: unknown): Promise<QuorateError> {
    const finding = await this.#find();
    const lock = this.#request.wants.map((want) => want.lock).join(", ");
    const { reason, text, detail } = explain(finding, this.#estimateLogTimeMs());
    const outage = outageOf(cause);
    const message = `Acquiring ${lock}: not granted ${limit}, because ${WORDS[reason]}. ${outage.outage ?? text}`;
    return errorWithReason(reason, message, { detail: { lock, ...detail, ...outage }, cause });
  }

  /** A read reports the time of the last entry, which is old if the log is idle. */
  #estimateLogTimeMs(): number {
    return this.#busy === null ? 0 : this.#busy.logTimeMs + this.#request.clock.nowMs() - this.#busy.atMs;
  }

  async #find(): Promise<Finding> {
    if (this.#busy === null) return "unanswered";
    const { clock } = this.#request;
    const wasJustBusy = clock.nowMs() - this.#busy.atMs < LEAD_MS;
    const reading = (this.#reading ??= this.#read(this.#busy.session));
    const finding = await new Promise<Finding>((resolve) => {
      const cancelTimer = clock.after(GRACE_MS, () => resolve("unanswered"));
      void reading.then(resolve).then(cancelTimer);
    });
    return finding === "unanswered" && wasJustBusy ? "busy" : finding;
  }

  /** Never rejects: the failure of this read must not replace the error that it explains. */
  async #read(session: number): Promise<Finding> {
    const { clock, wants, requestNumber, listings } = this.#request;
    const controller = new AbortController();
    this.#cancel?.();
    this.#cancel = () => controller.abort();
    // A read from before the lock request could blame a holder that it never waited for.
    const afterMs = Math.max(this.#busy!.atMs, clock.nowMs() - LEAD_MS);
    try {
      const found = await Promise.all(
        wants.map(async (want) =>
          findBlocker(want, await listings.get(want.lock, afterMs, controller.signal), session, requestNumber),
        ),
      );
      const blockers = found.filter((each) => each !== null);
      const held = blockers.filter(({ holder }) => holder !== undefined);
      // Without a blocker, the log has granted the lock request, but its confirmation has not arrived.
      return held.find(({ isSelf }) => isSelf) ?? held[0] ?? blockers[0] ?? "unanswered";
    } catch (error) {
      return error instanceof QuorateError && error.code === "DENIED" ? "busy" : "unanswered";
    }
  }
}

/** Returns the detail in which the client has named the errors of its connections, if none was open. */
export function outageOf(error: unknown): { readonly outage?: string } {
  const outage = error instanceof QuorateError ? error.detail["outage"] : undefined;
  return typeof outage === "string" ? { outage } : {};
}

function explain(
  finding: Finding,
  logTimeMs: number,
): { readonly reason: keyof typeof WORDS; readonly text: string; readonly detail?: Detail } {
  const advice = "Acquire again later, or with more time.";
  if (finding === "unanswered")
    return { reason: "lock-unanswered", text: "The lock may be free. Check the nodes with: quorate status" };
  if (finding === "busy") return { reason: "lock-busy", text: advice };
  const { listing, holder, isSelf } = finding;
  const busyLock = listing.name;
  if (holder === undefined)
    return { reason: "lock-busy", text: `An earlier request waits for ${busyLock}. ${advice}`, detail: { busyLock } };

  const owner = new TextDecoder().decode(holder.value);
  const nowMs = Math.max(logTimeMs, listing.logTimeMs);
  const heldForMs = Math.round(nowMs - holder.grantedAtMs);
  const leaseLeftMs = holder.state === "lost" ? 0 : Math.max(0, Math.round(holder.endsAtMs - nowMs));
  const tenure = { holderSession: holder.session, ...(holder.isLease ? { leaseLeftMs } : {}) };
  const detail = { busyLock, holder: owner, ...tenure, holderState: holder.state, heldForMs };
  const unnamed = holder.isLease ? "An unnamed client" : `Session ${holder.session}`;
  const who = owner === "" ? unnamed : JSON.stringify(owner);
  const grant = `${who} acquired ${busyLock} ${(heldForMs / 1_000).toFixed(1)} s ago`;
  if (isSelf) {
    const text = `${grant}. Locks are not re-entrant: release it first, or pass the held lock to the code that needs it.`;
    return { reason: "lock-held-by-self", text, detail };
  }
  const lease = holder.isLease ? `, as a lease with ${(leaseLeftMs / 1_000).toFixed(1)} s left` : "";
  const rest = holder.state === "lost" ? " and has lost it, but its lock delay is still running" : lease;
  return { reason: "lock-busy", text: `${grant}${rest}. ${advice}`, detail };
}
