/**
 * Applies commands, so that each gives the same result and the same data on every replica.
 *
 * 1. A command is one transaction, which also saves its position. So nothing depends on where a batch ends.
 * 2. It begins with the state of a new connection: no last rowid, changes or temporary objects, and the schema as the file has it.
 * 3. Time and randomness come from the command (`functions.ts`). What only this replica knows is refused (`authorizer.ts`).
 * 4. If it may have drawn a random rowid, it runs twice, and is refused unless both runs agree.
 *
 * Between commands, the draft of an interactive transaction may be open on this connection, under the same rules.
 *
 * Invariants:
 * - A draft is never committed. It is rolled back before anything else uses the connection.
 * - An error is a result only if every replica gets it. Any other error is thrown, and halts this replica.
 * - No local read uses this connection.
 */
import { argument } from "@quorate/base";
import { CallAuthorizer, MIGRATION_FLAGS, OWN_TABLES, type StatementEffects } from "./authorizer.ts";
import { COMMAND_OPTIONS, SEED_BYTES, SQL_RULE, STORED_STATEMENTS_RULE } from "./command.ts";
import {
  COMMIT_FIELDS,
  type CommitCommand,
  Conflict,
  type Draft,
  isCommit,
  OutcomeHash,
  type Step,
  type StepOutcome,
  stepsOf,
  stepsOfRecords,
} from "./draft.ts";
import {
  type Connection,
  exact,
  extendedCodeOf,
  isFaultOfStatement,
  NewRefusal,
  primaryCodeOf,
  Refusal,
  RESULT,
  type Statement,
  valueOf,
} from "../driver.ts";
import { CallFunctions } from "./functions.ts";
import { limitValues, type ListCommand, prepareListed } from "../old-logs/list-command.ts";
import { isPart, type LargeCall, UPLOAD_RULE } from "./parts.ts";
import { PurityCheck, requirePurity } from "./purity.ts";
import { RowidWatch } from "./rowids.ts";
import type { SlowCommands } from "./slow-commands.ts";
import { StagedParts } from "./staged-parts.ts";
import { namesOf, narrow, prepareNext, prepareOne, readArrays, toArguments, toRunResult } from "./statements.ts";
import { CREATE_CALLS, type StatementResult, StoredResults } from "./stored-results.ts";
import { isLockCommand } from "./lock-command.ts";
import type { SqlCommand, SqlCommandResult } from "../types.ts";
import { FORMAT_MAX } from "../versions/formats.ts";

const COMMAND_FIELDS: argument.Signature = {
  sqlite: argument.wholeNumber(1, 1),
  dateMs: argument.wholeNumber(0, Date.UTC(10_000, 0) - 1),
  seed: (seed) => (seed instanceof Uint8Array && seed.length === SEED_BYTES ? "" : `${SEED_BYTES} bytes`),
  sql: argument.anyOf(SQL_RULE, STORED_STATEMENTS_RULE),
  ...Object.fromEntries(Object.entries(COMMAND_OPTIONS).map(([name, rule]) => [name, argument.optional(rule)])),
};
const COMMAND_RULE = argument.exactFields(COMMAND_FIELDS);
const LARGE_CALL_RULE = argument.exactFields({
  ...COMMAND_FIELDS,
  sqlite: argument.wholeNumber(3, 3),
  parts: UPLOAD_RULE,
});
const ALL_COMMIT_FIELDS = { ...COMMAND_FIELDS, sql: STORED_STATEMENTS_RULE, ...COMMIT_FIELDS };
const COMMIT_RULES = {
  2: argument.exactFields(ALL_COMMIT_FIELDS),
  3: argument.exactFields({
    ...ALL_COMMIT_FIELDS,
    sqlite: argument.wholeNumber(3, 3),
    parts: argument.optional(UPLOAD_RULE),
  }),
};

/** A command that has a date and a seed. */
type DatedCommand = SqlCommand | LargeCall | CommitCommand;

/** In a file that 0.5.0 has stored, and after VACUUM, the rows are numbered from 1. */
const PREPARE_POSITION = `CREATE TABLE IF NOT EXISTS quorate_position AS SELECT '' AS position;
  UPDATE quorate_position SET rowid = rowid - (SELECT min(rowid) FROM quorate_position)
    WHERE (SELECT min(rowid) FROM quorate_position) <> 0`;

/** A change of `temp_store` deletes the temporary database. DROP would leave its `sqlite_sequence`, which hides the real one. */
const RESET_CONNECTION = [
  "temp_store = FILE",
  "temp_store = DEFAULT",
  ...MIGRATION_FLAGS.map((name) => `${name} = OFF`),
]
  .map((setting) => `PRAGMA ${setting}`)
  .join(";");

const PAGE_NUMBERS =
  "a transaction over 1 MB has got other results at its commit. Do not select the column rootpage of sqlite_schema in it";
const RANDOM_ROWID = "a table has the largest rowid, so SQLite would pick a random one. Give each new row its rowid";

/** The authorizer is not asked about the target of a foreign key, or the new name of a table. */
const FIND_INTRUDER = `SELECT name FROM sqlite_schema AS s WHERE lower(name) = 'quorate_calls' AND sql <> ?
  OR type = 'table' AND EXISTS (SELECT 1 FROM pragma_foreign_key_list(s.name) WHERE lower("table") IN (?, ?))`;

/** Bytecode has addresses in this process. */
const EXPLAIN_COLUMNS = "addr,opcode,p1,p2,p3,p4,p5,comment";

/** Watches one command. What a method throws counts as an error of the command, and rolls it back. */
export interface Observer {
  /** A command may begin twice. */
  began?(): void;
  prepared?(sql: string, values: readonly unknown[], effects: StatementEffects): void;
  /** The function of a transaction may have caught this error. */
  stepFailed?(error: Error): void;
  /** Only the commit is left. */
  finished?(): void;
  /** If this throws, the position stays. */
  failed?(error: Error): void;
}

export class Executor {
  readonly #db: Connection;
  readonly #slow: SlowCommands;
  readonly #authorizer: CallAuthorizer;
  readonly #functions: CallFunctions;
  readonly #purity: PurityCheck;
  readonly #rowids: RowidWatch;
  readonly #results: StoredResults;
  readonly #staged: StagedParts;
  readonly #own: Readonly<Record<"begin" | "commit" | "setPosition" | "resetChanges" | "counters", Statement>>;
  #isDryRun = false;
  #observer: Observer | null = null;
  #rowidTrace = "";
  #hasChangedSchema = false;
  /** A statement with OR FAIL keeps some of its changes, and a function may catch its error. */
  #checkFailedStatement: (() => void) | null = null;
  #draft: Draft | null = null;
  /** The position of an entry that has changed no data, and was passed while a draft was open. */
  #unsavedPosition: string | null = null;
  #hasNewRefusal = false;

  /** @param native - a second connection, to any database. */
  constructor(db: Connection, native: Connection, slow: SlowCommands) {
    this.#slow = slow;
    this.#db = db;
    this.#functions = new CallFunctions(db, native);
    this.#authorizer = new CallAuthorizer(db);
    this.#rowids = new RowidWatch(db);
    this.#results = new StoredResults(db);
    db.exec(PREPARE_POSITION);
    this.#staged = new StagedParts(db);
    this.#purity = new PurityCheck(db);
    this.#own = {
      begin: db.prepare("BEGIN"),
      commit: db.prepare("COMMIT"),
      // This also resets last_insert_rowid().
      setPosition: db.prepare("REPLACE INTO quorate_position (rowid, position) VALUES (0, ?)"),
      resetChanges: db.prepare("DELETE FROM quorate_position WHERE 0"),
      counters: exact(db.prepare("SELECT changes(), last_insert_rowid()")),
    };
  }

  setPosition(position: string): void {
    this.#own.setPosition.all(position);
  }

  /** Whether a `NewRefusal` has ended the last command that failed. */
  get hasNewRefusal(): boolean {
    return this.#hasNewRefusal;
  }

  get hasUsedZone(): boolean {
    return this.#functions.hasUsedZone;
  }

  /** Runs a command, and rolls it back. */
  rehearse(value: unknown, presentPosition: string, observer: Observer): void {
    this.#isDryRun = true;
    try {
      this.applyObserved(value, presentPosition, observer);
    } finally {
      this.#isDryRun = false;
      // The observer's triggers were part of the bytecode.
      this.#purity.forgetSchema();
    }
  }

  applyObserved(value: unknown, position: string, observer: Observer): SqlCommandResult {
    this.#observer = observer;
    try {
      return this.apply(value, position);
    } finally {
      this.#observer = null;
    }
  }

  apply(value: unknown, position: string): SqlCommandResult {
    const version = (value as Partial<SqlCommand> | null | undefined)?.sqlite as unknown;
    if (typeof version === "number" && version > FORMAT_MAX)
      throw new Error(
        `the command has format ${version}, and this release knows only formats 1 to ${FORMAT_MAX}. Upgrade Quorate`,
      );
    if (isLockCommand(value)) {
      this.#unsavedPosition = position;
      if (this.#draft === null) this.settle();
      return { rows: [], results: [] };
    }
    this.#unsavedPosition = null;
    this.dropDraft();
    const command = version === 1 || version === 2 || version === 3 ? (value as DatedCommand) : null;
    try {
      if (command === null) return this.#transact(null, position, () => this.#runList(value as ListCommand));
      if (!isPart(value)) return this.#applyDated(command, position);
      this.#writeOwn(position, () => this.#staged.add(value));
      return { rows: [], results: [] };
    } catch (error) {
      if (!isFaultOfStatement(error)) throw error;
      this.#observer?.failed?.(error as Error);
      this.#passFailed(value, position);
      this.#hasNewRefusal = error instanceof NewRefusal;
      const { message } = error as Error;
      return command === null
        ? { error: message }
        : { error: message, sqliteCode: extendedCodeOf(error) || RESULT.error };
    }
  }

  #applyDated(command: DatedCommand, position: string): SqlCommandResult {
    if (command.sqlite === 1) {
      requireShape(COMMAND_RULE, command);
      return this.#transact(command, position, () => this.#runCommand(command));
    }
    if (command.sqlite === 2 || isCommit(command)) {
      requireShape(COMMIT_RULES[command.sqlite], command);
      return this.#commit(command, position);
    }
    requireShape(LARGE_CALL_RULE, command);
    const { parts, ...header } = command;
    const [sql] = this.#staged.recordsOf(parts);
    const whole = { ...header, sqlite: 1, sql } as SqlCommand;
    requireShape(COMMAND_RULE, whole);
    return this.#transact(command, position, () => this.#runCommand(whole));
  }

  #passFailed(value: unknown, position: string): void {
    this.#writeOwn(position, () => this.#staged.cleanUpAfter(value));
  }

  /** Saves the position, together with a change that runs no SQL of users. */
  #writeOwn(position: string, change: () => void): void {
    try {
      this.#own.begin.all();
      this.setPosition(position);
      change();
      if (!this.#isDryRun) this.#own.commit.all();
    } finally {
      this.#end();
    }
  }

  get openDraft(): Draft | null {
    return this.#draft;
  }

  /** Leaves the connection without a transaction, and the file with its latest position. */
  settle(): void {
    this.dropDraft();
    if (this.#unsavedPosition !== null) this.setPosition(this.#unsavedPosition);
    this.#unsavedPosition = null;
  }

  dropDraft(): void {
    if (this.#draft === null) return;
    this.#end();
    if (this.#draft.header.foreignKeys === false) this.#setForeignKeys("ON");
    this.#draft = null;
  }

  /** Returns what an earlier transaction with the key of `draft` has stored. */
  findFirstValue(draft: Draft): Uint8Array | null {
    try {
      return (this.#beginDraft(draft)?.[0]![1][0]![0] ?? null) as Uint8Array | null;
    } finally {
      this.dropDraft();
    }
  }

  /** Opens `draft`, on the data as they are now. Throws a `Conflict` if its steps no longer give the same results. */
  resume(draft: Draft): void {
    if (this.#draft === draft) return;
    try {
      if (this.#beginDraft(draft) !== null) throw new Conflict();
      draft.replayedCount += draft.stepCount;
      this.#replay(draft.steps, draft.outcomes.digest());
    } catch (error) {
      this.dropDraft();
      throw error;
    }
  }

  /** Adds a step to `draft`. If this throws, the draft cannot go on. */
  extend(draft: Draft, step: Step): StepOutcome {
    this.resume(draft);
    try {
      const traceLength = this.#rowidTrace.length;
      const outcome = this.#runStep(step, draft.outcomes);
      draft.mayHaveWritten ||= this.#authorizer.mayHaveWritten;
      draft.hasConnectionState ||= this.#authorizer.hasConnectionState;
      draft.add(step);
      if (this.#rowidTrace.length > traceLength) {
        this.dropDraft();
        this.resume(draft);
      }
      return outcome;
    } catch (error) {
      this.dropDraft();
      throw error instanceof Conflict ? new NewRefusal(RANDOM_ROWID) : error;
    }
  }

  /** Returns the first result for the key of `draft`. */
  #beginDraft(draft: Draft): StatementResult[] | null {
    this.dropDraft();
    this.#draft = draft;
    this.#purity.beginCommand();
    if (draft.header.foreignKeys === false) this.#setForeignKeys("OFF");
    this.#begin(draft.header, "", draft.isMigration);
    return this.#results.find({ ...draft.header, sql: null });
  }

  #commit(command: CommitCommand, position: string): SqlCommandResult {
    const { parts } = command;
    return this.#transact(command, position, () => {
      const stored = this.#results.once({ ...command, sqlite: 1, sql: null }, () => {
        const steps = parts === undefined ? stepsOf(command) : stepsOfRecords(this.#staged.recordsOf(parts));
        this.#replay(steps, command.expected, parts !== undefined);
        return [[["value"], [[command.value ?? null]], 0, 0]];
      });
      return { rows: [], results: stored.map(toRunResult) };
    });
  }

  #replay(steps: Iterable<Step>, expected: string, isStaged: boolean = false): void {
    const outcomes = new OutcomeHash();
    try {
      for (const step of steps) this.#runStep(step, outcomes);
    } catch (error) {
      // No step has ended the transaction when the function ran it.
      throw isFaultOfStatement(error) ? new Conflict() : error;
    }
    if (outcomes.digest() === expected) return;
    // The parts take the pages that the draft gave to its new tables, so a repetition would conflict for ever.
    throw isStaged && outcomes.hasPageNumbers ? new Refusal(PAGE_NUMBERS) : new Conflict();
  }

  #runStep([sql, values]: Step, outcomes: OutcomeHash): StepOutcome {
    const traceLength = this.#rowidTrace.length;
    let outcome: StepOutcome;
    try {
      outcome = values === null ? [[], this.#runScript(sql), 0, 0] : this.#runOne(sql, toArguments(values));
    } catch (error) {
      this.#observer?.stepFailed?.(error as Error);
      // SQLite would undo neither a statement that is refused after its run, nor what follows the BEGIN of a script.
      const isFatal = error instanceof Refusal || this.#authorizer.isAfterBegin || !this.#db.isTransaction;
      if (isFatal || !isFaultOfStatement(error)) throw error;
      this.#checkFailedStatement?.();
      outcome = error as Error;
    }
    outcomes.add(outcome, this.#rowidTrace.slice(traceLength));
    return outcome;
  }

  #transact(command: DatedCommand | null, position: string, run: () => SqlCommandResult): SqlCommandResult {
    const attempt = (): SqlCommandResult => {
      this.#begin(command && { ...command, sqlite: 1 }, position, command?.sqlite === 3 && isCommit(command));
      this.#observer?.began?.();
      const result = run();
      if (this.#hasChangedSchema) this.#checkSchema();
      this.#staged.cleanUpAfter(command);
      return result;
    };
    this.#purity.beginCommand();
    if (command?.foreignKeys === false) this.#setForeignKeys("OFF");
    try {
      let result = this.#tellFullDiskApart(attempt);
      const trace = this.#rowidTrace;
      if (trace !== "") result = attempt();
      if (trace !== this.#rowidTrace) throw new NewRefusal(RANDOM_ROWID);
      this.#observer?.finished?.();
      if (!this.#isDryRun) this.#own.commit.all();
      return result;
    } finally {
      this.#end();
      if (command?.foreignKeys === false) this.#setForeignKeys("ON");
    }
  }

  #setForeignKeys(value: "ON" | "OFF"): void {
    this.#db.exec(`PRAGMA foreign_keys = ${value}`);
    // Their actions are part of the bytecode.
    this.#purity.forgetSchema();
  }

  #begin(command: SqlCommand | null, position: string, allowsMigrationSql: boolean): void {
    this.#end();
    this.#functions.begin(command);
    this.#authorizer.begin(command, allowsMigrationSql);
    this.#rowidTrace = "";
    this.#own.begin.all();
    this.setPosition(position);
    this.#own.resetChanges.all();
  }

  #end(): void {
    if (this.#db.isTransaction) this.#db.exec("ROLLBACK");
    if (this.#authorizer.hasConnectionState) {
      this.#db.exec(RESET_CONNECTION);
      this.#authorizer.hasConnectionState = false;
    }
    if (!this.#hasChangedSchema) return;
    this.#hasChangedSchema = false;
    this.#forgetSchema();
    // Otherwise the planner's statistics could differ from those of a replica that restarts.
    this.#db.exec("PRAGMA writable_schema = RESET");
  }

  /** An exhausted AUTOINCREMENT has the code of a full disk. A second run, which writes nothing to disk, shows which it is. */
  #tellFullDiskApart(attempt: () => SqlCommandResult): SqlCommandResult {
    try {
      return attempt();
    } catch (error) {
      if (primaryCodeOf(error) !== RESULT.full) throw error;
    }
    this.#end();
    this.#db.exec("PRAGMA cache_spill = OFF; PRAGMA temp_store = MEMORY");
    try {
      attempt();
    } catch (error) {
      if (primaryCodeOf(error) !== RESULT.full) throw error;
      throw new Refusal("database or disk is full: a table with AUTOINCREMENT has used its largest id");
    } finally {
      this.#end();
      this.#db.exec("PRAGMA cache_spill = ON; PRAGMA temp_store = DEFAULT");
    }
    throw new Error("database or disk is full");
  }

  #checkSchema(): void {
    const name = valueOf(this.#db, FIND_INTRUDER, CREATE_CALLS, ...OWN_TABLES);
    if (name !== undefined)
      throw new NewRefusal(`${String(name)} is not allowed to use a table of Quorate`, RESULT.auth);
  }

  /** Serves stored logs. Any other value without a format fails here too, with an error that is part of the replay. */
  #runList(statements: ListCommand): SqlCommandResult {
    this.#authorizer.isInScript = false;
    const rows = statements.map(([sql, ...values]) =>
      this.#runStatement(
        () => prepareListed(this.#db, sql),
        (statement) => statement.all(...limitValues(values)),
        values,
      ),
    );
    return { rows: rows.at(-1) ?? [] };
  }

  #runCommand(command: SqlCommand): SqlCommandResult {
    const { sql } = command;
    const stored = this.#results.once(command, () =>
      typeof sql === "string"
        ? this.#runScript(sql)
        : sql.map(([text, values]) => this.#runOne(text, toArguments(values))),
    );
    const results = stored.map(toRunResult);
    return { rows: results.at(-1)?.rows ?? [], results };
  }

  #runOne(sql: string, values: readonly unknown[]): StatementResult {
    this.#authorizer.isInScript = false;
    const [arrays, names] = this.#runStatement(
      () => prepareOne(this.#db, sql),
      (statement) => [readArrays(statement, values), namesOf(statement)] as const,
      values,
    )!;
    if (names.join() === EXPLAIN_COLUMNS)
      throw new NewRefusal("EXPLAIN is not allowed in a call. Use a read", RESULT.auth);
    const [changes, lastInsertRowid] = this.#own.counters.get<[bigint, bigint]>()!;
    return [names, arrays, Number(changes), narrow(lastInsertRowid)];
  }

  #runScript(script: string): [] {
    this.#authorizer.isInScript = true;
    for (let rest = script; ;) {
      const length = this.#runStatement(
        () => prepareNext(this.#db, rest),
        (statement) => {
          readArrays(statement, []);
          return statement.sourceSQL.length;
        },
      );
      if (length === null) return [];
      rest = rest.slice(length);
    }
  }

  /** Returns null if `prepare` finds no statement. */
  #runStatement<T>(
    prepare: () => Statement | null,
    run: (statement: Statement) => T,
    values: readonly unknown[] = [],
  ): T | null {
    const authorizer = this.#authorizer;
    this.#checkFailedStatement = null;
    const statement = authorizer.prepare(prepare);
    if (statement === null) return null;
    const { changesSchema } = authorizer;
    this.#observer?.prepared?.(statement.sourceSQL, values, authorizer);
    this.#hasChangedSchema ||= changesSchema;
    // Such a statement cannot be compiled again after it has run.
    const pure = changesSchema ? this.#purity.findPure(statement.sourceSQL) : null;
    const checkEffects = (): void => {
      const impure = this.#functions.takeImpure();
      if (impure.length > 0) requirePurity(pure ?? this.#purity.findPure(statement.sourceSQL), impure);
      if (changesSchema) this.#forgetSchema();
      this.#rowidTrace += this.#rowids.trace(authorizer.insertedTables);
    };
    this.#checkFailedStatement = checkEffects;
    const result = this.#slow.timeStatement(statement.sourceSQL, () => authorizer.guard(() => run(statement)));
    this.#checkFailedStatement = null;
    checkEffects();
    return result;
  }

  #forgetSchema(): void {
    this.#rowids.forgetSchema();
    this.#purity.forgetSchema();
  }
}

function requireShape(rule: argument.ArgumentRule, command: unknown): void {
  const expected = rule(command);
  if (expected !== "") throw new Refusal(`the command is not ${expected}. Make it with sqlCommand`);
}
