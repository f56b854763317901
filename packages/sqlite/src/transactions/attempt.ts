/**
 * One run of a transaction's function: it runs the statements in order, as steps of a draft.
 *
 * Invariant: once the attempt has failed, so do all its statements, and it cannot commit, whatever the function catches.
 */
import { setImmediate } from "node:timers/promises";
import { argument, type Clock, QuorateError } from "@quorate/base";
import { SQL_RULE, toStoredValues, toWellFormed, VALUES_RULE } from "../commands/command.ts";
import { Conflict, Draft, type Step } from "../commands/draft.ts";
import { actionQueryOf, ForeignKeyWatch, pragmaIgnored } from "../commands/foreign-keys.ts";
import { RESULT } from "../driver.ts";
import { toUserError } from "../errors.ts";
import type { Executor } from "../commands/executor.ts";
import type { DatabaseFile } from "../file/file.ts";
import { requirePairedBegins, type Tokens, turnsForeignKeysOff } from "../commands/outline.ts";
import { requireValues } from "../commands/parameters.ts";
import { toRunResult } from "../commands/statements.ts";
import type { SqlCommand, SqlRunResult, SqlTransaction, SqlValues } from "../types.ts";
import { writeOutsideTransaction } from "./function-run.ts";
import type { KeyedRequest } from "./requests.ts";

/** A draft takes the lock once its replays exceed this, so that its cost stays linear. */
const REPLAYS_PER_STEP = 4;
const REPLAYS_FREE = 1000;
/** A function that awaits only its statements would starve the event loop, and with it the renewal of its lock. */
const SLICE_MS = 100;
const STATEMENT = { sql: SQL_RULE, values: VALUES_RULE };
export const TX_ARGUMENTS: Readonly<Record<"run" | "read" | "exec", argument.Signature>> = {
  run: STATEMENT,
  read: STATEMENT,
  exec: { script: SQL_RULE },
};
const COUNT_ORPHANS = `SELECT "table" || ' to ' || parent AS link, count(*) AS count FROM pragma_foreign_key_check GROUP BY 1 ORDER BY 1`;

export interface AttemptHost {
  readonly clock: Clock;
  /** Whether SQL may turn foreign keys off, for the whole transaction. They are then checked at its end. */
  readonly isMigration: boolean;
  /** Whether the function of another transaction has begun this one, which may then only read. */
  readonly isNested: boolean;
  /** A load replaces the file. Throws if the transaction is over. */
  file(): DatabaseFile;
  /** Resolves when others no longer use the connection. */
  reserveConnection(): Promise<void>;
}

export class Attempt {
  readonly draft: Draft;
  readonly tx: SqlTransaction;
  isStale = false;
  readonly #host: AttemptHost;
  #failure: QuorateError | null = null;
  #lastFile: DatabaseFile | null = null;
  #hasEnded = false;
  readonly #foreignKeys = new ForeignKeyWatch();
  #mustCheckOrphans = false;
  #yieldedAtMs: number;
  /** Resolves when all statements so far have ended. */
  #idle: Promise<void> = Promise.resolve();

  constructor(header: SqlCommand, host: AttemptHost) {
    this.draft = new Draft(header, host.isMigration);
    this.#host = host;
    this.#yieldedAtMs = host.clock.nowMs();
    const run = <Row>(sql: string, values: SqlValues = []): Promise<SqlRunResult<Row>> =>
      this.#enqueue([toWellFormed(sql), toStoredValues(values)]) as Promise<SqlRunResult<Row>>;
    const exec = async (script: string): Promise<void> => {
      await this.#enqueue([toWellFormed(script), null]);
    };
    this.tx = argument.withCheckedArguments("tx", { run, read: run, exec }, TX_ARGUMENTS);
  }

  /** Returns what the function has returned, if the draft may commit. */
  async run<T>(work: (tx: SqlTransaction) => T | PromiseLike<T>, keyed?: KeyedRequest): Promise<T> {
    let value: T;
    try {
      value = await work(this.tx);
    } finally {
      this.#hasEnded = true;
      await this.#idle;
    }
    if (this.#failure !== null) throw this.#failure;
    if (this.#mustCheckOrphans) await this.#requireNoNewOrphans();
    if (keyed !== undefined)
      await this.#runStep([keyed.toScript(this.#host.file().reader, this.draft.header.dateMs), null]);
    return value;
  }

  /** Throws if the replica has meanwhile applied a write that the commit would conflict with. */
  validate(): void {
    this.#speculate((executor) => executor.resume(this.draft));
  }

  /** Returns the result of an earlier transaction with the same idempotency key. */
  findFirstValue(): Uint8Array | null {
    return this.#speculate((executor) => executor.findFirstValue(this.draft));
  }

  /** Rolls the draft back, if it is open. */
  drop(): void {
    this.#lastFile?.dropDraft(this.draft);
  }

  #speculate<T>(run: (executor: Executor) => T): T {
    try {
      this.#lastFile = this.#host.file();
      return this.#lastFile.speculate(run);
    } catch (error) {
      throw this.#fail(error);
    }
  }

  #enqueue(step: Step): Promise<SqlRunResult> {
    return new Promise((resolve, reject) => {
      if (this.#hasEnded) {
        const message = "The transaction has ended. Await each of its statements within its function.";
        throw new QuorateError("CLOSED", message, { outcome: "not-applied" });
      }
      const onFailure = (error: QuorateError): void => {
        // A function that has returned cannot handle the error, so its other statements must not commit.
        if (this.#hasEnded) this.#failure ??= error;
        reject(error);
      };
      this.#idle = this.#idle.then(() => this.#runStep(step)).then(resolve, onFailure);
    });
  }

  async #runStep(step: Step): Promise<SqlRunResult> {
    if (this.#failure !== null) throw this.#failure;
    const [draft, host] = [this.draft, this.#host];
    let outcome;
    try {
      this.#inspect(step);
      if (draft.header.foreignKeys === false)
        for (const tokens of this.#foreignKeys.findUnchecked(step[0])) await this.#admitUnchecked(tokens);
      if (draft.replayedCount > REPLAYS_FREE + REPLAYS_PER_STEP * draft.stepCount) await host.reserveConnection();
      // The other draft then runs until it waits for I/O. Otherwise the two would evict each other at every statement.
      if ((host.file().openDraft ?? draft) !== draft) await setImmediate();
      if (host.clock.nowMs() > this.#yieldedAtMs + SLICE_MS) {
        await new Promise<void>((resolve) => host.clock.after(1, resolve));
        this.#yieldedAtMs = host.clock.nowMs();
      }
      outcome = this.#speculate((executor) => executor.extend(draft, step));
      if (host.isNested && draft.mayHaveWritten) throw writeOutsideTransaction();
    } catch (error) {
      throw this.#fail(error);
    }
    if (!Array.isArray(outcome)) throw toUserError(outcome);
    return toRunResult(outcome);
  }

  #inspect([sql, values]: Step): void {
    const { draft } = this;
    requireValues(sql, values);
    if (values === null) requirePairedBegins(sql);
    const hasForeignKeys = draft.header.foreignKeys !== false;
    if (draft.isMigration && hasForeignKeys && turnsForeignKeysOff(sql)) {
      this.#mustCheckOrphans = true;
      this.drop();
      draft.header = { ...draft.header, foreignKeys: false };
    }
  }

  /** A migration gets its checks at the end, so it lacks only the actions of foreign keys. */
  async #admitUnchecked(tokens: Tokens): Promise<void> {
    if (!this.draft.isMigration) throw pragmaIgnored("call");
    this.#mustCheckOrphans = true;
    const query = actionQueryOf(tokens);
    if (query !== null && (await this.#runStep(query)).rows.length > 0) throw pragmaIgnored("migration");
  }

  async #requireNoNewOrphans(): Promise<void> {
    const { rows } = await this.#runStep([COUNT_ORPHANS, []]);
    if (rows.length === 0) return;
    const before = this.#host.file().reader.prepare(COUNT_ORPHANS).all();
    for (const { link, count } of rows) {
      if (before.some((old) => old["link"] === link && Number(old["count"]) >= Number(count))) continue;
      const message =
        `The migration would break the foreign key from ${String(link)}. It turns foreign keys off, and they stay off ` +
        "for its whole transaction. Run the statements that need cascades separately, or correct those rows.";
      throw new QuorateError("REFUSED", message, { outcome: "not-applied", detail: { sqliteCode: RESULT.foreignKey } });
    }
  }

  #fail(error: unknown): QuorateError {
    this.isStale ||= error instanceof Conflict;
    this.#failure = toUserError(error);
    return this.#failure;
  }
}
