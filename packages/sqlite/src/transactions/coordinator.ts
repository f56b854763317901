/** Sends the writes and the transactions of one replica through its write lock, and ends them with the replica. */
import { type Clock, onAbort, QuorateError } from "@quorate/base";
import { limitWait, shareTimeLimit } from "@quorate/client";
import { type CallOptions, callOptionsOf } from "@quorate/machine";
import type { LogEntry, StoreReplica } from "@quorate/sdk";
import { makeCommand } from "../commands/command.ts";
import { splitCall } from "../commands/parts.ts";
import { RESULT } from "../driver.ts";
import { requireResults } from "../errors.ts";
import type { DatabaseFile } from "../file/file.ts";
import type { ReplicatedSqlite, SqlCallOptions, SqlCommand, SqlCommandResult, SqlRunResult } from "../types.ts";
import { enclosingRuns, FunctionRun } from "./function-run.ts";
import { runTransaction, type Transact, type TransactionPlan, type Work } from "./transaction.ts";
import type { WriteLock } from "./write-lock.ts";
import { databaseLocked, WriteQueue } from "./write-queue.ts";
import { Writer, type WriterHost } from "./writer.ts";

interface CoordinatorParts {
  readonly replica: StoreReplica<unknown, SqlCommandResult>;
  readonly clock: Clock;
  readonly defaultTimeoutMs: number;
  readonly lock: WriteLock;
  file(): DatabaseFile;
}

const byReplica = new WeakMap<object, Coordinator>();

/** For the adapters, which need more than the public methods. */
export function coordinatorOf(db: ReplicatedSqlite, caller: string): Coordinator {
  const coordinator = byReplica.get(db?.replica);
  if (coordinator !== undefined) return coordinator;
  throw new QuorateError("BAD_OPTION", "not-applied", `${caller}: db must be the awaited result of replicateSqlite.`);
}

export class Coordinator {
  readonly #replica: CoordinatorParts["replica"];
  readonly #host: WriterHost;
  readonly #defaultTimeoutMs: number;
  /** By the seed of the command. */
  readonly #beforeApply = new Map<string, () => void>();
  #endReason: QuorateError | null = null;

  constructor({ replica, clock, defaultTimeoutMs, lock, file }: CoordinatorParts) {
    this.#replica = replica;
    this.#defaultTimeoutMs = defaultTimeoutMs;
    this.#host = {
      clock,
      lock,
      file,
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
    const writer = new Writer(this.#host, plan);
    return writer.run(() => runTransaction(writer, work, plan));
  }

  /** For migrations: keeps the lock while `work` runs. Each function that it gives to `transact` runs once. */
  async withLock<T>(options: CallOptions, work: (transact: Transact) => Promise<T>): Promise<T> {
    if (this.#endReason !== null) throw this.#endReason;
    const holder = new Writer(this.#host, { ...options, isMigration: true });
    const run = new FunctionRun(holder);
    let last: Promise<unknown> = Promise.resolve();
    const transact: Transact = (inner, plan = {}) => {
      const writer = new Writer(this.#host, { ...options, ...plan }, [run]);
      const stopListening = onAbort(holder.signal, () => writer.stop(holder.signal.reason));
      const whileLocked: typeof inner = async (tx) => {
        if (holder.hasLostLock) throw lockLost();
        const value = await inner(tx);
        if (holder.hasLostLock) throw lockLost();
        return value;
      };
      const ended = writer
        .run(() => runTransaction(writer, whileLocked, { ...plan, retry: false }))
        .finally(stopListening);
      last = ended;
      return ended;
    };
    return holder.run(async () => {
      try {
        await holder.lockIfWritable();
        return await holder.unlessStopped(run.call(() => work(transact)).finally(() => run.awaitLoans()));
      } catch (error) {
        // The stop may have interrupted a commit, whose outcome is then unknown.
        const failure = holder.signal.aborted ? await last.catch((cause: unknown) => cause) : null;
        throw failure instanceof QuorateError && failure.outcome === "unknown" ? failure : error;
      } finally {
        run.isOpen = false;
      }
    });
  }

  async close(): Promise<void> {
    if (this.#host.lock.hasOwnClaims)
      await this.#end(new QuorateError("CLOSED", "not-applied", "The database was closed."));
    return this.#replica.close();
  }

  #send(command: SqlCommand, options: CallOptions): Promise<SqlCommandResult> {
    const host = this.#host;
    const entries = splitCall(command);
    if (entries.parts.length > 0) {
      const writer = new Writer(host, options);
      return writer.run(() => writer.commit(entries, false));
    }
    const [run] = enclosingRuns(host);
    if (run === undefined) return host.queue.write((limits) => host.send(command, limits), options);
    const remaining = shareTimeLimit(host.clock, options, this.#defaultTimeoutMs);
    const locked = limitWait(host.clock, remaining().timeoutMs ?? 0, options.signal, run.lender.lock(), databaseLocked);
    return run.lend(locked, () => host.send(command, remaining()));
  }

  #end(reason: QuorateError): Promise<void> {
    this.#endReason ??= reason;
    this.#host.queue.rejectWaiting(reason);
    for (const writer of this.#host.running) writer.stop(reason);
    return this.#host.lock.close(reason);
  }
}

function lockLost(): QuorateError {
  const message =
    "The migration has lost the write lock, because its process was blocked or cut off. What it has committed before stays. Check the data, and run the migrations again.";
  return new QuorateError("REFUSED", "not-applied", message, { sqliteCode: RESULT.busySnapshot });
}
