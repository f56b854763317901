import { backoffMs, type Clock, isThenable, nextBackoffMs, QuorateError } from "@quorate/base";
import { keyedFraction, limitWait, pause, type RangeRouter } from "@quorate/client";
import {
  type Abort,
  COMMIT_ADDRESS,
  type CommitRequest,
  type MachineAccess,
  mayPass,
  PATIENCE_MS_MIN,
  type RangesResult,
  rangesResults,
} from "@quorate/keyed";
import { type CallOptions, callOptionsOf } from "@quorate/machine";
import { notActiveError } from "../not-active.ts";
import { Claim } from "./claim.ts";
import { describeTries, isConflict, type TryAbort } from "./errors.ts";
import type { Lobby } from "./lobby.ts";

const PAUSE_MS_MAX = 32;
/** The limit while one obstacle lasts. A claim must be renewed within a second. */
const STUCK_PAUSE_MS_MAX = 500;
const PATIENCE_MS_MAX = 16_000;

/** What transactions need from their connection. */
export interface TransactionContext {
  /** See `Participant.connection`. */
  readonly connection: object;
  readonly router: RangeRouter;
  readonly clock: Clock;
  readonly lobby: Lobby;
  /** Returns a new random integer. */
  readonly draw: () => number;
}

/** The time limit, the pauses and the claim that all tries of one transaction share. */
export class Contest {
  readonly router: RangeRouter;
  readonly clock: Clock;
  readonly claim: Claim;
  /** Returns the options of the transaction, with the time that is left. */
  readonly remaining: () => CallOptions;
  patienceMs: number = PATIENCE_MS_MIN;
  /** False once a group has declined a shared command of this transaction. */
  mayShare = true;
  readonly #timeoutMs: number;
  readonly #seed: number;
  #tries = 0;
  #conflicts = 0;
  /** The tries that an intent has blocked in a group with shared keys. */
  #sharedReserved = 0;
  #lastAbort: TryAbort | null = null;
  /** Why the last try has aborted, and since when all tries have for this reason. */
  #obstacle = { name: "", sinceMs: 0 };

  constructor({ router, clock, lobby, draw }: TransactionContext, options: CallOptions) {
    this.router = router;
    this.clock = clock;
    this.remaining = router.limitTime(callOptionsOf(options));
    this.#timeoutMs = options.timeoutMs ?? this.remaining().timeoutMs ?? 0;
    this.#seed = draw();
    this.claim = new Claim(router, clock, lobby, this.remaining, this.#seed.toString(36));
  }

  /** Runs all tries of the transaction, and gives up its claim. */
  async run<T>(tryAll: () => Promise<T>): Promise<T> {
    try {
      return await tryAll();
    } catch (error) {
      throw this.#explain(error);
    } finally {
      this.claim.end();
    }
  }

  /** Runs the function of `transact`, but waits for it only until the time is over or the signal fires. */
  runFunction<T>(run: () => T | Promise<T>): Promise<T> {
    const { timeoutMs = 0, signal } = this.remaining();
    const aborted = (): QuorateError =>
      new QuorateError("ABORTED", "The transaction was given up: its signal fired. Nothing was applied.", {
        outcome: "not-applied",
      });
    if (signal?.aborted === true) return Promise.reject(aborted());
    const startMs = this.clock.nowMs();
    let isOpen = false;
    const running = (async () => {
      const returned = run();
      isOpen = isThenable(returned);
      return returned;
    })();
    this.claim.noteBlockingRun(startMs);
    // A function that has returned needs no timers.
    const endRun = isOpen ? this.claim.keepDuringRun(startMs) : (): void => undefined;
    return limitWait(this.clock, isOpen ? timeoutMs : 0, signal, running, (code) =>
      code === "ABORTED" ? aborted() : this.#timeError("Its function had not returned. Nothing was applied."),
    ).finally(endRun);
  }

  /** Returns null if the token may not claim like this. The next try then uses a weaker claim, or none. */
  async commit(
    { groups, claimant }: Extract<CommitRequest, { kind: "commit" }>,
    bytes: Uint8Array,
  ): Promise<(RangesResult & { readonly revision: number }) | null> {
    const { claim } = this;
    const { mode } = claim;
    const options = this.remaining();
    // A commit that is sent after the time limit would end with an unknown outcome.
    if (options.timeoutMs === 1) throw this.#timeError("Nothing was applied.");
    if (claimant !== null) for (const { group } of groups) claim.groups.add(group);
    try {
      const reply = await this.router.callerOf(groups[0]!.group).call(COMMIT_ADDRESS, bytes, options);
      const result = { ...rangesResults.decode(reply.bytes), revision: reply.revision };
      const isFinal = result.kind === "committed" || (result.kind === "aborted" && !mayPass(result.abort));
      if (isFinal) for (const { group } of groups) claim.groups.delete(group);
      return result;
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      if (error.code === "UNKNOWN_MACHINE") throw notActiveError("A transaction", error);
      if (error.code === "DENIED" && claimant !== null && claim.fallBack(error, mode)) return null;
      throw error;
    }
  }

  /**
   * Waits until the next try has a good chance. Throws if the time is up.
   *
   * @param accesses - the keys that the next try will probably use.
   * @param isCheap - whether a try is only one commit. Then the first conflict leads to no claim, which would make
   *   the tries of all others fail once.
   * @param shared - the keys of shared commands, which are not among `accesses`.
   */
  async awaitRetry(
    abort: TryAbort,
    accesses: readonly MachineAccess[],
    isCheap: boolean,
    shared: readonly MachineAccess[] = [],
  ): Promise<void> {
    this.#tries += 1;
    this.#conflicts += Number(isConflict(abort));
    this.#lastAbort = abort;
    if (abort.cause === "late" || abort.cause === "silent")
      this.patienceMs = nextBackoffMs(this.patienceMs, PATIENCE_MS_MAX);
    const { timeoutMs = 0, signal } = this.remaining();
    const stuckMs = Math.min(STUCK_PAUSE_MS_MAX, this.#measureObstacle(abort) / 2, (timeoutMs || Infinity) / 2);
    // An abort without a reason names no holder to wait for, as in a paused group.
    const waitsInQueue = this.claim.isQueued && isConflict(abort) && (abort.cause !== "blocked" || abort.reason !== "");
    const boundMs = Math.max(waitsInQueue ? 0 : backoffMs(1, this.#tries, PAUSE_MS_MAX), stuckMs);
    const pauseMs = boundMs * keyedFraction(this.#seed, this.#tries);
    // A try without time to finish would end with an unknown outcome.
    if (timeoutMs > 0 && timeoutMs <= pauseMs + PAUSE_MS_MAX) throw this.#timeError("Nothing was applied.");
    if (pauseMs > 0) await pause(this.clock, pauseMs, signal);
    const claimed = shared.length === 0 ? accesses : [...accesses, ...(await this.#awaitShared(abort, shared))];
    if (this.#conflicts > 0) await this.claim.takeTurn(claimed, isCheap && this.#conflicts === 1);
  }

  /**
   * Waits for the shared keys that may have blocked a try, or returns them if they need a claim. A claim would block all
   * who share them. If those then claimed too, the queue would never end. So only repeated intents lead to a claim:
   * age alone gets a transaction past the claims of others.
   */
  async #awaitShared(
    { cause, fields, suspects }: TryAbort,
    shared: readonly MachineAccess[],
  ): Promise<MachineAccess[]> {
    const blocked = shared.filter((access) => suspects.some(({ span }) => span.end === access.span.end));
    if (cause !== "blocked" || blocked.length === 0) return [];
    if (fields?.innerReason === "reserved") this.#sharedReserved += 1;
    if (this.#sharedReserved > 1) return blocked;
    await this.claim.takeTurn(blocked, true);
    return [];
  }

  /** Returns for how long the same obstacle has blocked all tries, each of which is an entry in the logs. */
  #measureObstacle({ cause, part, reason }: Abort): number {
    const [name, nowMs] = [`${part} ${reason}`, this.clock.nowMs()];
    if (cause !== "blocked" || name !== this.#obstacle.name) this.#obstacle = { name, sinceMs: nowMs };
    return nowMs - this.#obstacle.sinceMs;
  }

  /** The request that meets the time limit has had only the rest of the time, so its node is seldom to blame. */
  #explain(error: unknown): unknown {
    if (!(error instanceof QuorateError) || "tries" in error.detail || this.remaining().timeoutMs !== 1) return error;
    if (error.code !== "DEADLINE") return error;
    if (this.#lastAbort === null) return this.#timeError(error.message, error);
    const unknown = "Whether its last try was applied is not known yet: settle() asks the log.";
    return this.#timeError(error.outcome === "unknown" ? unknown : "Nothing was applied.", error);
  }

  #timeError(ending: string, cause?: QuorateError): QuorateError {
    const [tries, conflicts] = [this.#tries, this.#conflicts];
    const history = this.#lastAbort === null ? "." : `, ${describeTries(tries, conflicts, this.#lastAbort)}`;
    const message = `The transaction did not end within its timeoutMs of ${this.#timeoutMs} ms${history} ${ending}`;
    const detail = { ...cause?.detail, tries, conflicts };
    return new QuorateError("DEADLINE", message, {
      outcome: cause?.outcome ?? "not-applied",
      detail,
      request: cause?.request,
      cause,
    });
  }
}
