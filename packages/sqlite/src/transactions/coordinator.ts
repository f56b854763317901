/** Sends the writes and the transactions of one replica through its write lock, and ends them with the replica. */
import { type Clock, QuorateError, sharedInRelease } from "@quorate/base";
import { type CallOptions, callOptionsOf } from "@quorate/machine";
import type { LogEntry, StoreReplica } from "@quorate/sdk";
import { makeCommand } from "../commands/command.ts";
import { splitCall } from "../commands/parts.ts";
import { requireResults } from "../errors.ts";
import type { DatabaseFile } from "../file/file.ts";
import type { SqlCallOptions, SqlCommand, SqlCommandResult, SqliteDatabase, SqlRunResult } from "../types.ts";
import { DeferredCalls } from "./deferred-calls.ts";
import { enclosingRuns, type FunctionRun, writeOutsideTransaction } from "./function-run.ts";
import { runSeries, type SeriesOptions } from "./series.ts";
import { runTransaction, type Transact, type TransactionPlan, type Work } from "./transaction.ts";
import type { WriteLock } from "./write-lock.ts";
import { WriteQueue } from "./write-queue.ts";
import { Writer, type WriterHost } from "./writer.ts";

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
    `${caller}: db must be the awaited result of replicateSqlite, from the same release of Quorate.`,
    { outcome: "not-applied" },
  );
}

export class Coordinator {
  /** The replica as users get it. */
  readonly replica: CoordinatorParts["replica"];
  readonly deferred: DeferredCalls = new DeferredCalls();
  readonly #host: WriterHost;
  /** By the seed of the command. */
  readonly #beforeApply = new Map<string, () => void>();
  #endReason: QuorateError | null = null;

  constructor({ replica, clock, defaultTimeoutMs, lock, file, onWarning }: CoordinatorParts) {
    this.replica = {
      ...replica,
      call: (...values) =>
        this.enclosingRun === undefined ? replica.call(...values) : Promise.reject(writeOutsideTransaction()),
    };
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
    byReplica.set(this.replica, this);
  }

  /** The function of a transaction or a migration to which the running code belongs. */
  get enclosingRun(): FunctionRun | undefined {
    return enclosingRuns(this.#host)[0];
  }

  get file(): DatabaseFile {
    this.replica.ended.throwIfAborted();
    return this.#host.file();
  }

  /** @param beforeApply - is called just before this replica applies the write. It must not throw. */
  async write(sql: SqlCommand["sql"], given: SqlCallOptions = {}, beforeApply?: () => void): Promise<SqlRunResult[]> {
    const command = makeCommand(sql, given);
    this.#admit("write");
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
    this.#admit("transaction");
    const writer = new Writer(this.#host, plan);
    return writer.run(() => runTransaction(writer, work, plan));
  }

  /** For migrations: keeps the lock while `work` runs. Each function that it gives to `transact` runs once. */
  async withLock<T>(options: SeriesOptions, work: (transact: Transact) => Promise<T>): Promise<T> {
    this.#admit("write");
    const holder = new Writer(this.#host, { ...options, isMigration: true });
    return holder.run(() => runSeries(holder, options, work));
  }

  async close(): Promise<void> {
    if (this.#host.lock.hasOwnClaims)
      await this.#end(new QuorateError("CLOSED", "The database was closed.", { outcome: "not-applied" }));
    return this.replica.close();
  }

  /** A nested transaction may only read, so it is refused at its first write. */
  #admit(kind: "write" | "transaction"): void {
    this.deferred.startAll();
    if (this.#endReason !== null) throw this.#endReason;
    if (kind === "write" && this.enclosingRun !== undefined) throw writeOutsideTransaction();
  }

  #send(command: SqlCommand, options: CallOptions): Promise<SqlCommandResult> {
    const host = this.#host;
    const entries = splitCall(command);
    if (entries.parts.length === 0) return host.queue.write((limits) => host.send(command, limits), options);
    const writer = new Writer(host, options);
    return writer.run(() => writer.commit(entries, false));
  }

  #end(reason: QuorateError): Promise<void> {
    this.#endReason ??= reason;
    this.#host.queue.rejectWaiting(reason);
    for (const writer of this.#host.running) writer.stop(reason);
    return this.#host.lock.close(reason);
  }
}
