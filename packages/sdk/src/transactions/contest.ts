import { type Clock, type Code, QuorateError } from "@quorate/base";
import { keyedFraction, type RangeRouter } from "@quorate/client";
import {
  type Abort,
  type CallOptions,
  callOptionsOf,
  type Claimant,
  COMMIT_ADDRESS,
  type CommitRequest,
  commitRequests,
  mayPass,
  PATIENCE_MS_MIN,
  type RangesResult,
  rangesResults,
} from "@quorate/machine";

/** A transaction claims its keys after this many conflicts (rule 38). */
const CLAIM_AFTER = 2;
const PAUSE_MS_MAX = 32;
/** The limit while one obstacle lasts. A claim must be renewed within a second. */
const STUCK_PAUSE_MS_MAX = 500;
const PATIENCE_MS_MAX = 16_000;
const UNCLAIM_TIMEOUT_MS = 1_000;

const WORDS: Readonly<Record<string, string>> = {
  blocked: "its keys were reserved or claimed by others",
  moved: "its keys had moved",
  changed: "what it had read had changed",
  late: "it took too long",
  silent: "a group did not answer",
  unmet: "a part did not have the expected result",
};

/** What transactions need from their connection. */
export interface TransactionContext {
  /** See `Participant.connection`. */
  readonly connection: object;
  readonly router: RangeRouter;
  readonly clock: Clock;
  /** Returns a new random integer. */
  readonly draw: () => number;
}

/** The time limit, the pauses and the claims that all tries of one transaction share. */
export class Contest {
  readonly router: RangeRouter;
  /** Returns the options of the transaction, with the time that is left. */
  readonly remaining: () => CallOptions;
  patienceMs: number = PATIENCE_MS_MIN;
  readonly #clock: Clock;
  readonly #seed: number;
  readonly #claimant: Claimant;
  /** The groups that may have a claim of this transaction. */
  readonly #claimedIn = new Set<number>();
  #conflicts = 0;
  #mayClaim = true;
  /** Why the last try has aborted, and since when all tries have for this reason. */
  #obstacle = { name: "", sinceMs: 0 };

  constructor({ router, clock, draw }: TransactionContext, options: CallOptions) {
    this.router = router;
    this.remaining = router.limitTime(callOptionsOf(options));
    this.#clock = clock;
    this.#seed = draw();
    this.#claimant = { id: this.#seed.toString(36), sinceMs: Math.max(0, clock.wallMs()) };
  }

  get claimant(): Claimant | null {
    return this.#mayClaim && this.#conflicts >= CLAIM_AFTER ? this.#claimant : null;
  }

  /** Returns null if the token may not claim. The transaction then goes on without claims. */
  async send(
    group: number,
    request: CommitRequest,
    bytes: Uint8Array = commitRequests.encode(request),
  ): Promise<(RangesResult & { readonly revision: number }) | null> {
    const hasClaimant = "claimant" in request && request.claimant !== null;
    const groups = request.kind === "commit" ? request.groups.map((each) => each.group) : [group];
    if (hasClaimant) for (const each of groups) this.#claimedIn.add(each);
    try {
      const reply = await this.router.callerOf(group).call(COMMIT_ADDRESS, bytes, this.remaining());
      const result = { ...rangesResults.decode(reply.bytes), revision: reply.revision };
      const isFinal = result.kind === "committed" || (result.kind === "aborted" && !mayPass(result.abort));
      if (isFinal) for (const each of groups) this.#claimedIn.delete(each);
      return result;
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      if (error.code === "UNKNOWN_MACHINE") throw notActive(error);
      if (error.code !== "DENIED" || !hasClaimant) throw error;
      this.#mayClaim = false;
      return null;
    }
  }

  /** A commit that is sent after the time limit would end with an unknown outcome. */
  requireTimeLeft(): void {
    if (this.remaining().timeoutMs !== 1) return;
    const message = "The time of the transaction was over before its commit, so nothing was applied. Raise timeoutMs.";
    throw new QuorateError("DEADLINE", "not-applied", message, { tries: this.#conflicts });
  }

  /** Waits before the next try. Throws if the time is up. */
  async pauseAfter(abort: Abort): Promise<void> {
    this.#conflicts += 1;
    if (abort.cause === "late" || abort.cause === "silent")
      this.patienceMs = Math.min(PATIENCE_MS_MAX, 2 * this.patienceMs);
    const { timeoutMs = 0 } = this.remaining();
    const stuckMs = Math.min(STUCK_PAUSE_MS_MAX, this.#measureObstacle(abort) / 2, (timeoutMs || Infinity) / 2);
    const boundMs = Math.max(Math.min(PAUSE_MS_MAX, 2 ** this.#conflicts), stuckMs);
    const pauseMs = boundMs * keyedFraction(this.#seed, this.#conflicts);
    // A try without time to finish would end with an unknown outcome.
    if (timeoutMs > 0 && timeoutMs <= pauseMs + PAUSE_MS_MAX) {
      const message = `The transaction did not commit in time, after ${this.#conflicts} tries. In the last one, ${describe(abort)}. Nothing was applied.`;
      throw new QuorateError("DEADLINE", "not-applied", message, { tries: this.#conflicts });
    }
    await new Promise<void>((resolve) => this.#clock.after(pauseMs, resolve));
  }

  /**
   * Returns for how long the same obstacle has blocked all tries. Each try is an entry in the logs. But among
   * changing rivals, pauses must stay short, because the oldest request holds up the others.
   */
  #measureObstacle({ cause, part, reason }: Abort): number {
    const [name, nowMs] = [`${part} ${reason}`, this.#clock.nowMs()];
    if (cause !== "blocked" || name !== this.#obstacle.name) this.#obstacle = { name, sinceMs: nowMs };
    return nowMs - this.#obstacle.sinceMs;
  }

  /** Gives up the remaining claims, without waiting. */
  end(): void {
    const bytes = commitRequests.encode({ kind: "unclaim", id: this.#claimant.id });
    for (const group of this.#claimedIn) {
      // If this fails, the claim expires.
      this.router
        .callerOf(group)
        .call(COMMIT_ADDRESS, bytes, { timeoutMs: UNCLAIM_TIMEOUT_MS })
        .catch(() => undefined);
    }
  }
}

/** Returns the error for an abort that another try would meet again. */
export function abortError(abort: Abort): QuorateError {
  const { cause, part, reason } = abort;
  const code = cause === "refused" || cause === "unmet" ? "REFUSED" : (cause as Code);
  return new QuorateError(
    code,
    "not-applied",
    `The transaction has aborted at part ${part}, and nothing was applied: ${describe(abort)}`,
    { part, reason },
  );
}

function describe({ cause, reason }: Abort): string {
  const words = WORDS[cause];
  return words === undefined ? reason : reason === "" ? words : `${words} (${reason})`;
}

function notActive(cause: QuorateError): QuorateError {
  const message = "Transactions need a newer release on all nodes. To see which lack it, run: quorate upgrade status";
  return new QuorateError("NOT_ACTIVE", "not-applied", message, {}, cause.request, cause);
}
