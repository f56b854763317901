/**
 * Takes one interactive transaction to its end (docs/internals/protocol-sqlite.md).
 *
 * 1. It waits until the replica has all earlier writes: by a barrier, or by its turn.
 * 2. It runs the function on a draft, which only this process has.
 * 3. If the draft has written, it appends it. Each replica commits it only if it gets the same results.
 * 4. After a conflict, it claims a turn, and runs the function again. It keeps the turn until it ends.
 *
 * Invariants:
 * - The function runs again only after a conflict is certain, so at most one attempt commits.
 * - Only an error of the commit has another outcome than `not-applied`.
 */
import { AsyncLocalStorage } from "node:async_hooks";
import { type Clock, decodeCbor, encodeCbor, lacksRight, type Outcome, QuorateError, reasonOf } from "@quorate/base";
import type { CallOptions } from "@quorate/machine";
import { Attempt } from "./attempt.ts";
import { makeCommand } from "../commands/command.ts";
import { type CommitCommand, Conflict } from "../commands/draft.ts";
import { type PartCommand, sendParts } from "../commands/parts.ts";
import { RESULT } from "../driver.ts";
import { requireResults, toUserError } from "../errors.ts";
import type { DatabaseFile } from "../file/file.ts";
import type { Turn, Turns } from "../commands/write-lock.ts";
import type { SqlCommandResult, SqlTransaction, SqlTransactionOptions } from "../types.ts";

/** A function that hangs must not keep its turn for ever. */
const TIMEOUT_MS = 60_000;
/** A process cannot renew its claim during a statement, and those of migrations are often slow. */
const MIGRATION_LEASE_MS = 15_000;

export interface TransactionPlan extends SqlTransactionOptions {
  readonly isMigration?: boolean;
}

/** What the transactions of one replica share. */
export interface TransactionHost {
  readonly clock: Clock;
  readonly turns: Turns;
  readonly running: Set<Transaction>;
  /** These have spent too much on replays. New transactions queue behind them, instead of evicting their drafts. */
  readonly long: Set<Transaction>;
  file(): DatabaseFile;
  barrier(options: CallOptions): Promise<void>;
  send(command: CommitCommand | PartCommand, options: CallOptions): Promise<SqlCommandResult>;
}

/** The transactions whose functions have led to the running code. */
const enclosing = new AsyncLocalStorage<readonly Transaction[]>();

/** A call from the function of a transaction must not wait for that transaction's turn to end. */
export function isWithinTurn(host: TransactionHost): boolean {
  return enclosing.getStore()?.some((outer) => host.running.has(outer) && outer.hasClaim) ?? false;
}

export function noteWrite(host: TransactionHost): void {
  for (const outer of enclosing.getStore() ?? []) if (host.running.has(outer)) outer.hasWrittenOutside = true;
}

export class Transaction {
  /** Whether this run of the function has written through `db`. It may then conflict with itself at every run. */
  hasWrittenOutside = false;
  readonly #host: TransactionHost;
  readonly #plan: TransactionPlan;
  readonly #stop = new AbortController();
  readonly #requestOptions: CallOptions;
  #mayClaim: boolean;
  #turn: Turn | null = null;

  constructor(host: TransactionHost, plan: TransactionPlan) {
    this.#host = host;
    this.#plan = plan;
    this.#mayClaim = !isWithinTurn(host);
    // Without a limit of the caller, each request has that of the connection.
    this.#requestOptions = { signal: this.#stop.signal, ...(plan.timeoutMs === undefined ? {} : { timeoutMs: 0 }) };
  }

  get hasClaim(): boolean {
    return this.#turn !== null;
  }

  stop(reason: unknown): void {
    this.#stop.abort(reason);
  }

  async run<T>(work: (tx: SqlTransaction) => T | PromiseLike<T>): Promise<T> {
    const [host, { retry = true, isMigration = false }] = [this.#host, this.#plan];
    const endLimits = this.#startLimits();
    host.running.add(this);
    try {
      if (!retry || isMigration || host.long.size > 0) await this.#awaitTurn();
      if (!this.hasClaim) await this.#request(host.barrier(this.#requestOptions));
      for (let isRepeat = false; ; isRepeat = true) {
        this.hasWrittenOutside = false;
        const attempt = this.#newAttempt();
        try {
          return await this.#finish(attempt, work);
        } catch (error) {
          if (!attempt.isStale) throw error;
          if (!retry) throw toUserError(new Conflict());
          if (isRepeat && this.hasWrittenOutside) throw selfConflict();
        }
        await this.#awaitTurn();
      }
    } finally {
      endLimits();
      host.running.delete(this);
      host.long.delete(this);
      this.#turn?.release();
    }
  }

  #startLimits(): () => void {
    const { isMigration = false, timeoutMs = isMigration ? 0 : TIMEOUT_MS, signal } = this.#plan;
    const abort = (): void => this.stop(new QuorateError("ABORTED", "not-applied", "The transaction was aborted."));
    const expire = (): void => {
      const message = `The transaction has not ended within ${timeoutMs} ms, including its function and its wait for other transactions. Check the cluster, or raise timeoutMs.`;
      this.stop(new QuorateError("DEADLINE", "not-applied", message));
    };
    const cancel = timeoutMs === 0 ? null : this.#host.clock.after(timeoutMs, expire);
    if (signal?.aborted === true) abort();
    signal?.addEventListener("abort", abort);
    return () => {
      cancel?.();
      signal?.removeEventListener("abort", abort);
    };
  }

  #newAttempt(): Attempt {
    return new Attempt(makeCommand([], this.#plan), {
      clock: this.#host.clock,
      isMigration: this.#plan.isMigration ?? false,
      file: () => this.#file(),
      reserveConnection: async () => {
        this.#stop.signal.throwIfAborted();
        this.#host.long.add(this);
        await this.#awaitTurn();
      },
    });
  }

  #file(): DatabaseFile {
    this.#stop.signal.throwIfAborted();
    return this.#host.file();
  }

  async #finish<T>(attempt: Attempt, work: (tx: SqlTransaction) => T | PromiseLike<T>): Promise<T> {
    const [host, { draft }] = [this.#host, attempt];
    const hasKey = draft.header.idempotencyKey !== undefined;
    const first = hasKey ? attempt.findFirstValue() : null;
    if (first !== null) return decodeCbor(first) as T;
    let value: T;
    try {
      const outer = enclosing.getStore()?.filter((other) => other.#host.running.has(other)) ?? [];
      value = await this.#unlessStopped(enclosing.run([...outer, this], () => attempt.run(work)));
      if (!draft.mayHaveWritten && !hasKey) return value;
      if (!this.hasClaim && host.turns.isContended) {
        await this.#awaitTurn();
        attempt.validate();
      }
    } finally {
      attempt.drop();
    }
    const { parts, last } = draft.toEntries(hasKey ? { value: encodeResult(value) } : {});
    if (parts.length > 0) await this.#awaitTurn();
    await sendParts(parts, (part) => host.send(part, this.#requestOptions));
    const result = await this.#commit(last);
    attempt.isStale = result.sqliteCode === RESULT.busySnapshot;
    const [stored] = requireResults(result);
    return hasKey ? (decodeCbor(stored!.arrays[0]![0] as Uint8Array) as T) : value;
  }

  async #commit(command: CommitCommand): Promise<SqlCommandResult> {
    this.#stop.signal.throwIfAborted();
    noteWrite(this.#host);
    const turn = this.#turn;
    if (turn !== null) turn.isCommitting = true;
    try {
      return await this.#host.send(turn === null ? command : { ...command, release: turn.id }, this.#requestOptions);
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      const cause = error.code === "ABORTED" ? (this.#stop.signal.reason as QuorateError) : error;
      if (error.outcome === "not-applied") throw cause;
      // That the log has the entry does not say whether it has conflicted.
      throw restate(cause, "unknown", "The transaction may have committed. Repeat it only with an idempotency key.");
    } finally {
      if (turn !== null) turn.isCommitting = false;
    }
  }

  async #awaitTurn(): Promise<void> {
    this.#stop.signal.throwIfAborted();
    if (!this.#mayClaim || this.hasClaim) return;
    const turn = (this.#turn = this.#host.turns.claim(
      false,
      this.#plan.isMigration === true ? MIGRATION_LEASE_MS : undefined,
    ));
    try {
      await this.#request(turn.granted);
    } catch (error) {
      if (!lacksRight(error)) throw error;
      // A replica that may only read still runs transactions that only read.
      turn.release();
      this.#turn = null;
      this.#mayClaim = false;
    }
  }

  async #request(request: Promise<void>): Promise<void> {
    try {
      await this.#unlessStopped(request);
    } catch (error) {
      if (!(error instanceof QuorateError) || error.outcome === "not-applied") throw error;
      throw restate(error, "not-applied", "The transaction could not take the lock of the database.");
    }
  }

  #unlessStopped<T>(work: Promise<T>): Promise<T> {
    const { signal } = this.#stop;
    return new Promise((resolve, reject) => {
      const abort = (): void => reject(signal.reason as Error);
      if (signal.aborted) abort();
      signal.addEventListener("abort", abort);
      work.finally(() => signal.removeEventListener("abort", abort)).then(resolve, reject);
    });
  }
}

function selfConflict(): QuorateError {
  const message =
    "The transaction has conflicted again, and its function writes through db. Those writes are outside the transaction, and were committed at each run. Write through tx.";
  return new QuorateError("REFUSED", "not-applied", message, { sqliteCode: RESULT.error });
}

function restate(error: QuorateError, outcome: Outcome, what: string): QuorateError {
  return new QuorateError(error.code, outcome, `${what} The cause: ${error.message}`, error.detail, null, error);
}

function encodeResult(value: unknown): Uint8Array {
  try {
    return encodeCbor(value);
  } catch (error) {
    const message = `A transaction with an idempotency key stores its result, so return plain data: ${reasonOf(error)}`;
    throw new QuorateError("BAD_OPTION", "not-applied", message, {}, null, error);
  }
}
