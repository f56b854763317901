/** The statements that a transaction has run so far, and a hash of what they have returned (docs/internals/protocol-sqlite.md). */
import { createHash, type Hash } from "node:crypto";
import { argument, brandClass } from "@quorate/base";
import { SQL_RULE, STORED_VALUES_RULE } from "./command.ts";
import { extendedCodeOf, primaryCodeOf, Refusal, RESULT } from "../driver.ts";
import { type Entries, ENTRY_BYTES_MAX, exceedsEntry, requireWithinLimit, split, type Upload } from "./parts.ts";
import { readRecords, RecordWriter } from "./records.ts";
import type { StatementResult } from "./stored-results.ts";
import type { SqlCommand, SqlValues } from "../types.ts";

/** A script has null for its values. */
export type Step = readonly [sql: string, values: SqlValues | null];
/** After an error, the transaction can go on. */
export type StepOutcome = StatementResult | Error;

/** A finished draft, as an entry of the log. This is a stored format. */
export interface CommitCommand extends Omit<SqlCommand, "sqlite" | "sql"> {
  /** Format 3 allows `parts`, temporary objects and the pragmas of migrations. */
  readonly sqlite: 2 | 3;
  /** Each distinct text once. */
  readonly sql: readonly (readonly [text: string])[];
  readonly steps: readonly (readonly [sqlIndex: number, values: SqlValues | null])[];
  /** They replace `sql` and `steps`. Each record is a step, in which a number stands for the nth distinct text. */
  readonly parts?: Upload;
  readonly expected: string;
  /** With an idempotency key: what the function has returned, as CBOR. */
  readonly value?: Uint8Array;
  /** The claim that ends with this entry, unless the entry conflicts. */
  readonly release?: string;
}

export const COMMIT_FIELDS: argument.Signature = {
  sqlite: argument.wholeNumber(2, 2),
  steps: (steps) => (Array.isArray(steps) && steps.every(Array.isArray) ? "" : "a list of steps"),
  expected: argument.text(1),
  value: (value) => (value === undefined || value instanceof Uint8Array ? "" : "bytes"),
  release: argument.optional(argument.text(1)),
};

export function isCommit(value: unknown): value is CommitCommand {
  const { sqlite, expected } = (value ?? {}) as Partial<CommitCommand>;
  return (sqlite === 2 || sqlite === 3) && expected !== undefined;
}

/** A statement no longer returns what the function has seen. */
export class Conflict extends Refusal {
  constructor() {
    super("another write has changed what this transaction has read. Run it again", RESULT.busySnapshot);
  }

  static {
    brandClass(this, "sqlite.Conflict");
  }
}

export class Draft {
  /** Has the date, the seed and the options, and no statement. */
  header: SqlCommand;
  readonly isMigration: boolean;
  readonly outcomes: OutcomeHash = new OutcomeHash();
  stepCount = 0;
  mayHaveWritten = false;
  hasConnectionState = false;
  /** How many steps had to run again, because others have used the connection in between. */
  replayedCount = 0;
  /** As objects, small steps would take many times the memory. */
  readonly #records = new RecordWriter();
  readonly #textIndexes = new Map<string, number>();

  constructor(header: SqlCommand, isMigration: boolean) {
    this.header = header;
    this.isMigration = isMigration;
  }

  get steps(): Iterable<Step> {
    return stepsOfRecords(readRecords(this.#records.chunks));
  }

  /** A draft that only reads is never appended, so it has no limit. */
  add([text, values]: Step): void {
    const index = this.#textIndexes.get(text);
    this.#records.add([index ?? text, values]);
    if (index === undefined) this.#textIndexes.set(text, this.#textIndexes.size);
    this.stepCount += 1;
    if (this.mayHaveWritten || this.header.idempotencyKey !== undefined) requireWithinLimit(this.#records);
  }

  /** Uses format 3 only for a commit in parts, or one that needs temporary objects or flags. */
  toEntries(result: Pick<CommitCommand, "value">): Entries<CommitCommand> {
    const common = { ...this.header, ...result, expected: this.outcomes.digest() };
    // With its length, a record has less than three times the bytes of a step within an entry.
    if (this.#records.byteLength < 3 * ENTRY_BYTES_MAX) {
      const last: CommitCommand = {
        ...common,
        sqlite: this.hasConnectionState ? 3 : 2,
        sql: Array.from(this.#textIndexes.keys(), (text) => [text]),
        steps: Array.from(this.steps, ([text, values]) => [this.#textIndexes.get(text)!, values]),
      };
      if (!exceedsEntry(last)) return { parts: [], last };
    }
    return split<CommitCommand>({ ...common, sqlite: 3, sql: [], steps: [] }, this.#records);
  }
}

export function stepsOf({ sql, steps }: CommitCommand): Step[] {
  return steps.map(([index, values]) => checkStep(sql[index]?.[0], values));
}

export function* stepsOfRecords(records: Iterable<unknown>): Generator<Step> {
  const texts: unknown[] = [];
  for (const record of records) {
    if (!Array.isArray(record)) throw new Refusal("a record is not a step");
    const [text, values] = record as unknown[];
    if (typeof text !== "number") texts.push(text);
    yield checkStep(typeof text === "number" ? texts[text] : text, values);
  }
}

function checkStep(text: unknown, values: unknown): Step {
  const expected = SQL_RULE(text) || STORED_VALUES_RULE(values ?? []);
  if (expected !== "") throw new Refusal(`a part of a step is not ${expected}`);
  return [text as string, values as Step[1]];
}

/** What this hashes is part of the stored format. */
export class OutcomeHash {
  hasPageNumbers = false;
  readonly #hash: Hash = createHash("sha256");

  add(outcome: StepOutcome, rowidTrace: string): void {
    if (!Array.isArray(outcome)) {
      // The message of a constraint says which one has failed. Other messages may change with the version of SQLite or Node.
      const message = primaryCodeOf(outcome) === RESULT.constraint ? outcome.message : "";
      return this.#addRow([rowidTrace, extendedCodeOf(outcome), message]);
    }
    const [names, arrays, changes, lastInsertRowid] = outcome;
    this.hasPageNumbers ||= names.includes("rootpage");
    this.#addRow([rowidTrace, arrays.length, changes, lastInsertRowid, ...names]);
    for (const row of arrays) this.#addRow(row);
  }

  digest(): string {
    return this.#hash.copy().digest("base64");
  }

  #addRow(row: StatementResult[1][number]): void {
    let text = "";
    for (const value of row) {
      if (value instanceof Uint8Array) {
        this.#hash.update(`${text}x${value.length}:`).update(value);
        text = "";
      } else if (typeof value === "string") text += `t${value.length}:${value}`;
      else text += `${typeof value === "bigint" ? "i" : "r"}${value};`;
    }
    this.#hash.update(`${text}\n`);
  }
}
