/** Connects the writes and the transactions of one replica with the queue of turns, and ends them with the replica. */
import { type Clock, QuorateError } from "@quorate/base";
import { callOptionsOf } from "@quorate/machine";
import type { StoreReplica } from "@quorate/sdk";
import { makeCommand } from "../commands/command.ts";
import { requireResults } from "../errors.ts";
import type { DatabaseFile } from "../file/file.ts";
import { isWithinTurn, noteWrite, Transaction, type TransactionHost, type TransactionPlan } from "./transaction.ts";
import type { Turns } from "../commands/write-lock.ts";
import type {
  ReplicatedSqlite,
  SqlCallOptions,
  SqlCommand,
  SqlCommandResult,
  SqlRunResult,
  SqlTransaction,
} from "../types.ts";
import { WriteGate } from "./write-gate.ts";

interface CoordinatorParts {
  readonly replica: StoreReplica<unknown, SqlCommandResult>;
  readonly clock: Clock;
  readonly defaultTimeoutMs: number;
  readonly turns: Turns;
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
  readonly #host: TransactionHost;
  readonly #gate: WriteGate;
  #endReason: QuorateError | null = null;

  constructor({ replica, clock, defaultTimeoutMs, turns, file }: CoordinatorParts) {
    this.#replica = replica;
    this.#gate = new WriteGate(clock, turns, defaultTimeoutMs);
    this.#host = {
      clock,
      turns,
      file,
      running: new Set(),
      long: new Set(),
      barrier: replica.barrier,
      send: replica.call,
    };
    replica.ended.addEventListener("abort", () => void this.#end(replica.ended.reason as QuorateError));
    byReplica.set(replica, this);
  }

  async write(
    sql: SqlCommand["sql"],
    given: SqlCallOptions = {},
    alwaysClaims: boolean = false,
  ): Promise<SqlRunResult[]> {
    const [command, options] = [makeCommand(sql, given), callOptionsOf(given)];
    noteWrite(this.#host);
    const send = async (limits: typeof options): Promise<SqlRunResult[]> => {
      if (this.#endReason !== null) throw this.#endReason;
      return requireResults(await this.#replica.call(command, limits));
    };
    if (this.#endReason !== null || isWithinTurn(this.#host)) return send(options);
    return this.#gate.pass(send, options, alwaysClaims);
  }

  async transact<T>(work: (tx: SqlTransaction) => T | PromiseLike<T>, plan: TransactionPlan = {}): Promise<T> {
    if (this.#endReason !== null) throw this.#endReason;
    return new Transaction(this.#host, plan).run(work);
  }

  async close(): Promise<void> {
    if (this.#host.turns.hasOwnClaims)
      await this.#end(new QuorateError("CLOSED", "not-applied", "The database was closed."));
    return this.#replica.close();
  }

  #end(reason: QuorateError): Promise<void> {
    this.#endReason ??= reason;
    for (const transaction of this.#host.running) transaction.stop(reason);
    return this.#host.turns.close(reason);
  }
}
