/**
 * A caller that may need the exclusive write lock: a transaction, a large call, or a run of migrations.
 * It keeps the time limit, takes or borrows the lock, and appends the commit.
 *
 * Invariants:
 * - Once it has the lock, it keeps it until its commit or its end. If its lease runs out, it waits for the lock again before it writes.
 * - Only an error of the commit has another outcome than `not-applied`.
 */
import { type Clock, hasCode, lacksRight, onAbort, QuorateError } from "@quorate/base";
import { limitCall } from "@quorate/client";
import type { CallOptions } from "@quorate/machine";
import { LATCH, type LatchOptions } from "@quorate/sdk";
import { type Entries, sendParts } from "../commands/parts.ts";
import { notLocked, restate } from "../errors.ts";
import type { DatabaseFile } from "../file/file.ts";
import type { SqlCommandResult } from "../types.ts";
import { enclosingRuns, type FunctionRun, type Lender } from "./function-run.ts";
import { LEASE_MS, LONG_LEASE_MS, type WriteLock } from "./write-lock.ts";
import type { LockRequest, WriteQueue } from "./write-queue.ts";

/** A function that hangs must not keep the lock for ever. */
const TIMEOUT_MS = 60_000;

/** What the writers of one replica share. */
export interface WriterHost {
  readonly clock: Clock;
  readonly lock: WriteLock;
  readonly queue: WriteQueue;
  readonly running: Set<Writer>;
  /** The writers that have replayed their drafts too often. New transactions queue behind them, instead of evicting their drafts. */
  readonly long: Set<Writer>;
  file(): DatabaseFile;
  onWarning(message: string): void;
  barrier(options: CallOptions): Promise<void>;
  send(command: object, options: LatchOptions): Promise<SqlCommandResult>;
}

interface WriterOptions extends CallOptions {
  readonly isMigration?: boolean;
}

export class Writer implements Lender {
  readonly host: WriterHost;
  /** Whether it, or a transaction of its series, may have appended a commit. */
  hasBegunCommit = false;
  readonly #options: WriterOptions;
  readonly #stop = new AbortController();
  readonly #requestOptions: CallOptions;
  readonly #outerRuns: readonly FunctionRun[];
  readonly #holder: Writer | undefined;
  #request: LockRequest | null = null;
  /** Concurrent callers share one wait, and so keep their order. */
  #locking: Promise<void> | null = null;
  #isHolding = false;

  /** @param holder - the writer of a series, which keeps its lock until this one has ended. */
  constructor(host: WriterHost, options: WriterOptions, holder?: Writer) {
    this.host = host;
    this.#options = options;
    this.#outerRuns = holder === undefined ? enclosingRuns(host) : [];
    this.#holder = holder;
    // Without a limit of the caller, each request has that of the connection.
    this.#requestOptions = { signal: this.signal, ...(options.timeoutMs === undefined ? {} : { timeoutMs: 0 }) };
  }

  get signal(): AbortSignal {
    return this.#stop.signal;
  }

  get hasLock(): boolean {
    return this.#lender?.hasLock ?? this.#isHolding;
  }

  get lossCount(): number {
    return this.#request?.claim.lossCount ?? 0;
  }

  /** Whether it was started from the function of another transaction. It may then only read. */
  get isNested(): boolean {
    return this.#outerRuns.length > 0;
  }

  /** The writer whose lock this one uses. An enclosing function lends it only while it runs. */
  get #lender(): Lender | undefined {
    return this.#holder ?? this.#outerRuns.find((run) => run.isOpen)?.lender;
  }

  stop(reason: unknown): void {
    this.#stop.abort(reason);
  }

  async run<T>(work: () => Promise<T>): Promise<T> {
    const { isMigration = false, timeoutMs = isMigration ? 0 : TIMEOUT_MS, signal } = this.#options;
    const stopLimit = limitCall(this.host.clock, timeoutMs, signal, (code) => {
      const message =
        code === "ABORTED"
          ? "The transaction was aborted."
          : `The transaction has not ended within ${timeoutMs} ms, including its function and its wait for other transactions. Check the cluster, or raise timeoutMs.`;
      this.stop(new QuorateError(code, message, { outcome: "not-applied" }));
    });
    this.host.running.add(this);
    try {
      return await work();
    } finally {
      stopLimit();
      this.host.running.delete(this);
      this.host.long.delete(this);
      this.#isHolding = false;
      this.#request?.release();
    }
  }

  async lock(): Promise<void> {
    this.signal.throwIfAborted();
    for (let lender; (lender = this.#lender) !== undefined;) {
      try {
        await this.unlessStopped(lender.lock());
        if (lender === this.#lender) return;
      } catch (error) {
        if (lender === this.#lender || this.signal.aborted) throw error;
      }
    }
    await (this.#locking ??= this.#awaitLock().finally(() => (this.#locking = null)));
  }

  /** A transaction that only reads must also run without the right to write, and on a full disk. */
  async lockIfWritable(): Promise<void> {
    try {
      await this.lock();
    } catch (error) {
      if (!lacksRight(error) && !hasCode(error, "DISK_FULL")) throw error;
    }
  }

  /** Resolves when the replica has all earlier writes. */
  async catchUp(): Promise<void> {
    // The claim of a lender is older than this writer, and its lease may have run out since.
    if (!this.#isHolding) await this.unlessStopped(this.host.barrier(this.#requestOptions));
  }

  /** Returns null if nothing was appended, because the commit needs the lock. */
  async tryCommit({ parts, last }: Entries<object>): Promise<SqlCommandResult | null> {
    if (parts.length > 0 || this.#lender !== undefined || this.host.queue.isContended) return null;
    const guard = this.host.lock.newGuard();
    try {
      return await this.#send(last, { ...this.#requestOptions, [LATCH]: guard });
    } catch (error) {
      if (error === guard.refusal) return null;
      throw error;
    }
  }

  /** @param canRelease - whether the format of the last entry has the field that releases the lock. */
  async commit({ parts, last }: Entries<object>, canRelease: boolean): Promise<SqlCommandResult> {
    await this.lock();
    (this.#holder ?? this).hasBegunCommit = true;
    const claim = this.#request?.claim;
    if (claim !== undefined && parts.length > 0) claim.leaseMs = LONG_LEASE_MS;
    await sendParts(parts, (part) => this.unlessStopped(this.host.send(part, this.#requestOptions)));
    // The lease may have run out during the upload.
    if (claim !== undefined && parts.length > 0) await this.lock();
    if (claim === undefined || !canRelease) return this.#send(last, this.#requestOptions);
    claim.isCommitting = true;
    try {
      return await this.#send({ ...last, release: claim.id }, this.#requestOptions);
    } finally {
      claim.isCommitting = false;
    }
  }

  unlessStopped<T>(work: Promise<T>): Promise<T> {
    const { signal } = this;
    return new Promise((resolve, reject) => {
      const stopListening = onAbort(signal, () => reject(signal.reason as Error));
      work.finally(stopListening).then(resolve, reject);
    });
  }

  async #awaitLock(): Promise<void> {
    const { host } = this;
    const request = (this.#request ??= host.queue.requestLock(
      this.#options.isMigration === true ? LONG_LEASE_MS : LEASE_MS,
    ));
    try {
      do {
        await this.unlessStopped(request.held());
        if (host.lock.mayHaveExpired(request.claim)) await this.unlessStopped(host.barrier(this.#requestOptions));
      } while (!request.claim.isHeld);
      this.#isHolding = true;
    } catch (error) {
      throw notLocked(error);
    }
  }

  async #send(command: object, options: LatchOptions): Promise<SqlCommandResult> {
    this.signal.throwIfAborted();
    try {
      return await this.host.send(command, options);
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      const cause = error.code === "ABORTED" ? (this.signal.reason as QuorateError) : error;
      if (error.outcome === "not-applied") throw cause;
      // That the log has the entry does not say whether it has conflicted.
      throw restate(cause, "unknown", "The transaction may have committed. Repeat it only with an idempotency key.");
    }
  }
}
