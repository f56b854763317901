/** The statements that a transaction has run so far, and a hash of what they have returned (docs/internals/protocol-sqlite.md). */
import { createHash, type Hash } from "node:crypto";
import { argument } from "@quorate/base";
import { SQL_RULE, VALUES_RULE } from "./command.ts";
import { extendedCodeOf, primaryCodeOf, Refusal, RESULT } from "../driver.ts";
import type { StatementResult } from "./stored-results.ts";
import type { SqlCommand, SqlValues } from "../types.ts";

/** A script has null for its values. */
export type Step = readonly [sql: string, values: SqlValues | null];
/** After an error, the transaction can go on. */
export type StepOutcome = StatementResult | Error;

/** A finished draft, as an entry of the log. This is a stored format. */
export interface CommitCommand extends Omit<SqlCommand, "sqlite" | "sql"> {
  readonly sqlite: 2;
  /** Each distinct text once. */
  readonly sql: readonly (readonly [text: string])[];
  readonly steps: readonly (readonly [sqlIndex: number, values: SqlValues | null])[];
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

/** A statement no longer returns what the function has seen. */
export class Conflict extends Refusal {
  constructor() {
    super("another write has changed what this transaction has read. Run it again", RESULT.busySnapshot);
  }
}

export class Draft {
  /** Has the date, the seed and the options, and no statement. */
  header: SqlCommand;
  readonly steps: Step[] = [];
  readonly outcomes: OutcomeHash = new OutcomeHash();
  mayHaveWritten = false;
  /** How many steps had to run again, because others have used the connection in between. */
  replayedCount = 0;

  constructor(header: SqlCommand) {
    this.header = header;
  }

  toCommand(): CommitCommand {
    const indexes = new Map<string, number>();
    for (const [text] of this.steps) if (!indexes.has(text)) indexes.set(text, indexes.size);
    return {
      ...this.header,
      sqlite: 2,
      sql: [...indexes.keys()].map((text) => [text]),
      steps: this.steps.map(([text, values]) => [indexes.get(text)!, values]),
      expected: this.outcomes.digest(),
    };
  }
}

export function stepsOf({ sql, steps }: CommitCommand): Step[] {
  return steps.map(([index, values]) => {
    const text = sql[index]?.[0];
    const expected = SQL_RULE(text) || VALUES_RULE(values ?? []);
    if (expected !== "") throw new Refusal(`a part of a step is not ${expected}`);
    return [text!, values];
  });
}

/** What this hashes is part of the stored format. */
export class OutcomeHash {
  readonly #hash: Hash = createHash("sha256");

  add(outcome: StepOutcome, rowidTrace: string): void {
    if (!Array.isArray(outcome)) {
      // The message of a constraint says which one has failed. Other messages may change with the version of SQLite or Node.
      const message = primaryCodeOf(outcome) === RESULT.constraint ? outcome.message : "";
      return this.#addRow([rowidTrace, extendedCodeOf(outcome), message]);
    }
    const [names, arrays, changes, lastInsertRowid] = outcome;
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
