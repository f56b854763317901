/** Sends the writes and the transactions of one replica through its write lock, and ends them with the replica. */
import { type Clock, QuorateError, sharedInRelease } from "@quorate/base";
import { limitWait, shareTimeLimit } from "@quorate/client";
import { type CallOptions, callOptionsOf } from "@quorate/machine";
import type { LogEntry, StoreReplica } from "@quorate/sdk";
import { makeCommand } from "../commands/command.ts";
import { splitCall } from "../commands/parts.ts";
import { requireResults } from "../errors.ts";
import type { DatabaseFile } from "../file/file.ts";
import type { SqlCallOptions, SqlCommand, SqlCommandResult, SqliteDatabase, SqlRunResult } from "../types.ts";
import { enclosingRuns, type FunctionRun } from "./function-run.ts";
import { runSeries, type SeriesOptions } from "./series.ts";
import { runTransaction, type Transact, type TransactionPlan, type Work } from "./transaction.ts";
import type { WriteLock } from "./write-lock.ts";
import { databaseLocked, WriteQueue } from "./write-queue.ts";
import { Writer, type WriterHost, type WriterOptions } from "./writer.ts";

interface CoordinatorParts {
  readonly replica: StoreReplica<unknown, SqlCommandResult>;
  readonly clock: Clock;
  readonly defaultTimeoutMs: number;
  readonly lock: WriteLock;
  file(): DatabaseFile;
  onWarning(message: string): void;
}

const byReplica = /* @__PURE__ */ sharedInRelease("sqlite.coordinators", new WeakMap<object, Coordinator>());

/** For the adapters, which need more than the public methods. */
export function coordinatorOf(db: SqliteDatabase, caller: string): Coordinator {
  const coordinator = byReplica.get(db?.replica);
  if (coordinator !== undefined) return coordinator;
  throw new QuorateError(
    "BAD_OPTION",
    "not-applied",
    `${caller}: db must be the awaited result of replicateSqlite, from the same release of Quorate.`,
  );
}

export class Coordinator {
  readonly #replica: CoordinatorParts["replica"];
  readonly #host: WriterHost;
  readonly #defaultTimeoutMs: number;
  /** By the seed of the command. */
  readonly #beforeApply = new Map<string, () => void>();
  #endReason: QuorateError | null = null;

  constructor({ replica, clock, defaultTimeoutMs, lock, file, onWarning }: CoordinatorParts) {
    this.#replica = replica;
    this.#defaultTimeoutMs = defaultTimeoutMs;
    this.#host = {
      clock,
      lock,
      file,
      onWarning,
      queue: new WriteQueue(clock, lock, defaultTimeoutMs),
      running: new Set(),
      long: new Set(),
      barrier: replica.barrier,
      send: replica.call,
    };
    replica.ended.addEventListener("abort", () => void this.#end(replica.ended.reason as QuorateError));
    byReplica.set(replica, this);
  }

  /** The function of a transaction or a migration to which the running code belongs. */
  get enclosingRun(): FunctionRun | undefined {
    return enclosingRuns(this.#host)[0];
  }

  get file(): DatabaseFile {
    this.#replica.ended.throwIfAborted();
    return this.#host.file();
  }

  /** @param beforeApply - is called just before this replica applies the write. It must not throw. */
  async write(sql: SqlCommand["sql"], given: SqlCallOptions = {}, beforeApply?: () => void): Promise<SqlRunResult[]> {
    const command = makeCommand(sql, given);
    if (this.#endReason !== null) throw this.#endReason;
    if (beforeApply !== undefined) this.#beforeApply.set(command.seed.join(), beforeApply);
    try {
      return requireResults(await this.#send(command, callOptionsOf(given)));
    } finally {
      if (beforeApply !== undefined) this.#beforeApply.delete(command.seed.join());
    }
  }

  /** Learns of the entries that the store is about to apply. */
  noteApplying(entries: readonly LogEntry[]): void {
    if (this.#beforeApply.size === 0) return;
    for (const { value } of entries) {
      const seed = (value as Partial<SqlCommand> | null)?.seed;
      if (seed instanceof Uint8Array) this.#beforeApply.get(seed.join())?.();
    }
  }

  async transact<T>(work: Work<T>, plan: TransactionPlan = {}): Promise<T> {
    if (this.#endReason !== null) throw this.#endReason;
    if (plan.retry === false) return this.#runAlone(plan, (writer) => runTransaction(writer, work, plan));
    const writer = new Writer(this.#host, plan);
    return writer.run(() => runTransaction(writer, work, plan));
  }

  /** For migrations: keeps the lock while `work` runs. Each function that it gives to `transact` runs once. */
  async withLock<T>(options: SeriesOptions, work: (transact: Transact) => Promise<T>): Promise<T> {
    if (this.#endReason !== null) throw this.#endReason;
    return this.#runAlone({ ...options, isMigration: true }, (holder) => runSeries(holder, options, work));
  }

  async close(): Promise<void> {
    if (this.#host.lock.hasOwnClaims)
      await this.#end(new QuorateError("CLOSED", "not-applied", "The database was closed."));
    return this.#replica.close();
  }

  #send(command: SqlCommand, options: CallOptions): Promise<SqlCommandResult> {
    const host = this.#host;
    const entries = splitCall(command);
    if (entries.parts.length > 0) return this.#runAlone(options, (writer) => writer.commit(entries, false));
    const [run] = enclosingRuns(host);
    if (run === undefined) return host.queue.write((limits) => host.send(command, limits), options);
    const remaining = shareTimeLimit(host.clock, options, this.#defaultTimeoutMs);
    const turn = run.vacated.then(() => run.lender.lock());
    const locked = limitWait(host.clock, remaining().timeoutMs ?? 0, options.signal, turn, databaseLocked);
    return run.lend(locked, () => host.send(command, remaining()));
  }

  /** For a writer that takes the lock first. */
  #runAlone<T>(options: WriterOptions, work: (writer: Writer) => Promise<T>): Promise<T> {
    const lender = this.enclosingRun;
    const writer = new Writer(this.#host, options, lender);
    if (lender === undefined) return writer.run(() => work(writer));
    return lender.lendAlone((turn) => writer.run(() => writer.unlessStopped(turn).then(() => work(writer))));
  }

  #end(reason: QuorateError): Promise<void> {
    this.#endReason ??= reason;
    this.#host.queue.rejectWaiting(reason);
    for (const writer of this.#host.running) writer.stop(reason);
    return this.#host.lock.close(reason);
  }
}
