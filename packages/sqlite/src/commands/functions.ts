/**
 * Replaces the SQL functions whose results differ between replicas, on the connection that applies commands.
 *
 * A date function gets the date of the command in place of "now", and UTC in place of the local time zone. SQLite's own
 * function then computes the result, on a second connection.
 */
import { type Cipheriv, createCipheriv } from "node:crypto";
import { type Connection, exact, NewRefusal, Refusal, RESULT, type Statement } from "../driver.ts";
import type { SqlCommand, SqlValue } from "../types.ts";

/** The index of the argument that has the time. */
export const DATE_FUNCTIONS = {
  date: 0,
  time: 0,
  datetime: 0,
  julianday: 0,
  unixepoch: 0,
  strftime: 1,
  timediff: 0,
} as const;
export type DateFunction = keyof typeof DATE_FUNCTIONS;

const LOCAL_FUNCTIONS = ["total_changes", "sqlite_source_id", "sqlite_compileoption_get", "sqlite_compileoption_used"];
const BLOB_BYTES_MAX = 1_000_000_000;
// SQLite reads these words from blobs too, and only up to a NUL.
const NOW = /^(?:now|(subsec(?:ond)?))(?:\0|$)/i;
const ZONE = /^(?:localtime|utc)(?:\0|$)/i;

export class CallFunctions {
  /** Whether the command has named the local time zone. */
  hasUsedZone = false;
  readonly #native: Connection;
  readonly #nativeStatements = new Map<string, Statement>();
  readonly #impure = new Set<DateFunction>();
  #command: SqlCommand | null = null;
  #random: Cipheriv | null = null;

  /** @param native - a connection that has SQLite's own functions. */
  constructor(db: Connection, native: Connection) {
    this.#native = native;
    const define = (name: string, length: number, run: (...values: SqlValue[]) => SqlValue, deterministic = false) => {
      const options = { deterministic, varargs: length < 0, useBigIntArguments: true };
      db.function(name, options, Object.defineProperty(run, "length", { value: length }));
    };
    for (const [name, timeAt] of Object.entries(DATE_FUNCTIONS) as [DateFunction, number][]) {
      // The form without a time is a function of its own, so that EXPLAIN shows it.
      for (const length of name === "timediff" ? [2] : [-1, timeAt])
        define(name, length, (...values) => this.#callDateFunction(name, values), true);
    }
    define("current_date", 0, () => this.#now().slice(0, 10));
    define("current_time", 0, () => this.#now().slice(11, 19));
    define("current_timestamp", 0, () => this.#now().slice(0, 19).replace("T", " "));
    define("random", 0, () => {
      const value = this.#draw(8).readBigInt64LE();
      // As in SQLite, abs(random()) never overflows.
      return value === -(2n ** 63n) ? 0n : value;
    });
    define("randomblob", 1, (length) =>
      this.#draw(Number(this.#evaluate("max(1, ifnull(CAST(? AS INT), 0))", [length]))),
    );
    define("sqlite_version", 0, () =>
      this.#command === null ? this.#evaluate("sqlite_version()", []) : refuseLocal("sqlite_version"),
    );
    for (const name of LOCAL_FUNCTIONS) define(name, -1, () => refuseLocal(name));
  }

  /** @param command - null for a plain list of a stored log, which has neither a date nor a seed. */
  begin(command: SqlCommand | null): void {
    this.#command = command;
    this.#random = null;
    this.hasUsedZone = false;
    this.#impure.clear();
  }

  /** Returns the date functions that have used the date of the command or the time zone since the last time. */
  takeImpure(): DateFunction[] {
    const names = [...this.#impure];
    this.#impure.clear();
    return names;
  }

  #callDateFunction(name: DateFunction, given: readonly SqlValue[]): SqlValue {
    const timeAt = DATE_FUNCTIONS[name];
    const values = given.length === timeAt ? [...given, "now"] : [...given];
    for (const [index, value] of [...values.entries()].slice(timeAt)) {
      const pattern = impureWordsAt(name, index);
      const word = pattern.exec(textOf(value));
      if (word === null) continue;
      this.#impure.add(name);
      this.hasUsedZone ||= pattern === ZONE;
      values[index] = pattern === NOW ? this.#now() : "+0 seconds";
      if (word[1] !== undefined && name !== "timediff") values.push("subsec");
    }
    return this.#evaluate(`${name}(${values.map(() => "?").join()})`, values);
  }

  #evaluate(expression: string, values: readonly unknown[]): SqlValue {
    let statement = this.#nativeStatements.get(expression);
    if (statement === undefined)
      this.#nativeStatements.set(expression, (statement = exact(this.#native.prepare(`SELECT ${expression}`))));
    return statement.get<SqlValue[]>(...values)![0]!;
  }

  #now(): string {
    return new Date(this.#requireCommand("the present time").dateMs).toISOString();
  }

  #draw(length: number): Buffer {
    const { seed } = this.#requireCommand("a random value");
    if (length > BLOB_BYTES_MAX) throw new Refusal("string or blob too big", RESULT.tooBig);
    this.#random ??= createCipheriv("aes-128-ctr", seed, Buffer.alloc(16));
    return this.#random.update(Buffer.alloc(length));
  }

  #requireCommand(what: string): SqlCommand {
    if (this.#command !== null) return this.#command;
    throw new NewRefusal(`${what} is not allowed in a plain list of statements. Use replicateSqlite or sqlCommand`);
  }
}

/** An argument is either a time or a modifier. */
export function impureWordsAt(name: DateFunction, index: number): RegExp {
  return index === DATE_FUNCTIONS[name] || name === "timediff" ? NOW : ZONE;
}

function refuseLocal(name: string): never {
  throw new NewRefusal(
    `${name}() is not allowed in a call, because replicas would differ. Use it in a read`,
    RESULT.auth,
  );
}

function textOf(value: SqlValue): string {
  if (value instanceof Uint8Array) return String.fromCharCode(...value.subarray(0, 16));
  return typeof value === "string" ? value : "";
}
