/** Makes the entries of the log, in the caller's process. Everything that replicas could see differently is fixed here. */
import { randomBytes } from "node:crypto";
import { types } from "node:util";
import { argument } from "@quorate/base";
import { ForeignKeyWatch, pragmaIgnored } from "./foreign-keys.ts";
import { requirePairedBegins, requirePairedSavepoints } from "./outline.ts";
import { requireValues } from "./parameters.ts";
import { VALUES_MAX } from "./statements.ts";
import type { SqlCommand, SqlCommandOptions, SqlInput, SqlStatement, SqlValue, SqlValues } from "../types.ts";

export const SEED_BYTES = 16;

export const SQL_RULE: argument.ArgumentRule = (sql) =>
  typeof sql === "string" && !sql.includes("\0") ? "" : "a string of SQL without a NUL character";

/** Replicas check stored commands by this rule, so neither what it accepts nor its words may change. */
export const STORED_VALUES_RULE: argument.ArgumentRule = (values) => {
  if (values === undefined) return "";
  if (!Array.isArray(values) && !isNamed(values)) return "an array of values, or an object for named parameters";
  const entries = entriesOf(values);
  if (entries.length > VALUES_MAX) return `at most ${VALUES_MAX} values. Pass a longer list as JSON, for json_each`;
  const wrong = entries.find(([, value]) => !isInput(value));
  if (wrong === undefined) return "";
  return `made of null, numbers, bigints of 64 bits, strings, bytes, booleans and valid dates, unlike the value at ${JSON.stringify(wrong[0])}`;
};

/** For callers. It also refuses what SQLite would store as another value. */
export const VALUES_RULE: argument.ArgumentRule = (values) => {
  for (const [key, value] of Array.isArray(values) || isNamed(values) ? entriesOf(values) : []) {
    if (value === undefined || Number.isNaN(value))
      return `complete, but the value at ${JSON.stringify(key)} is ${value === undefined ? "undefined" : "NaN"}. For NULL, pass null`;
    if (typeof value === "string" && /\p{Surrogate}/u.test(value))
      return `well-formed, but the text at ${JSON.stringify(key)} has half a surrogate pair. Pass text.toWellFormed()`;
  }
  return STORED_VALUES_RULE(values);
};

export const STATEMENTS_RULE: argument.ArgumentRule = statementsRule(VALUES_RULE);
export const STORED_STATEMENTS_RULE: argument.ArgumentRule = statementsRule(STORED_VALUES_RULE);

function statementsRule(valuesRule: argument.ArgumentRule): argument.ArgumentRule {
  return (statements) => {
    const expected = "a list of statements, each [sql] or [sql, values]";
    if (!Array.isArray(statements)) return expected;
    for (const [index, statement] of statements.entries()) {
      if (!Array.isArray(statement) || statement.length > 2) return expected;
      const part = SQL_RULE(statement[0]) || valuesRule(statement[1]);
      if (part !== "") return `${expected}. In statement ${index}, a part is not ${part}`;
    }
    return "";
  };
}

function entriesOf(values: object): (readonly [key: number | string, value: unknown])[] {
  return Array.isArray(values) ? [...values.entries()] : Object.entries(values);
}

export const COMMAND_OPTIONS: argument.Signature = { idempotencyKey: argument.text(1), foreignKeys: argument.flag };
const ARGUMENTS = { statements: STATEMENTS_RULE, options: argument.options(COMMAND_OPTIONS) };

/**
 * Returns one transaction as an entry for the log of a SQLite store, with the present date and a new seed.
 *
 * @example
 * ```ts
 * import { connect } from "quorate";
 * import { sqlCommand } from "quorate/sqlite";
 *
 * await connect().log("shop").append(sqlCommand([["INSERT INTO seats VALUES (?)", ["A1"]]]));
 * ```
 */
export function sqlCommand(statements: readonly SqlStatement[], options: SqlCommandOptions = {}): SqlCommand {
  argument.checkArguments("sqlCommand", ARGUMENTS, arguments);
  return makeCommand(statements, options);
}

export function makeCommand(sql: SqlCommand["sql"], { idempotencyKey, foreignKeys }: SqlCommandOptions): SqlCommand {
  const texts = typeof sql === "string" ? [sql] : sql.map(([text]) => text);
  if (typeof sql === "string") {
    requirePairedBegins(sql);
    requireValues(sql, null);
  } else for (const [text, values = []] of sql) requireValues(text, values);
  requirePairedSavepoints(texts);
  if (foreignKeys === false) {
    const watch = new ForeignKeyWatch();
    if (texts.some((text) => watch.findUnchecked(text).length > 0)) throw pragmaIgnored("call");
  }
  return {
    sqlite: 1,
    dateMs: Date.now(),
    seed: new Uint8Array(randomBytes(SEED_BYTES)),
    sql: typeof sql === "string" ? sql : sql.map(([text, values = []]) => [text, toStoredValues(values)]),
    ...(idempotencyKey === undefined ? {} : { idempotencyKey }),
    ...(foreignKeys === false ? { foreignKeys } : {}),
  };
}

export function toStoredValues(values: SqlValues): SqlValues {
  if (Array.isArray(values)) return values.map(toStored);
  const named = Object.entries(values as Record<string, SqlInput>);
  // Sorted, so that a repetition with an idempotency key may have them in another order.
  return Object.fromEntries(named.sort(([a], [b]) => (a < b ? -1 : 1)).map(([name, value]) => [name, toStored(value)]));
}

/** The log cannot store half a surrogate pair, which `node:sqlite` replaces in the same way. */
export function toWellFormed(text: string): string {
  return text.replaceAll(/\p{Surrogate}/gu, "\uFFFD");
}

export function isNamed(values: unknown): values is Record<string, SqlInput> {
  if (typeof values !== "object" || values === null) return false;
  const prototype: unknown = Object.getPrototypeOf(values);
  return prototype === null || Object.getPrototypeOf(prototype) === null;
}

function isInput(value: unknown): boolean {
  if (typeof value === "bigint") return BigInt.asIntN(64, value) === value;
  if (types.isDate(value)) return !Number.isNaN(value.getTime());
  return value === null || ["number", "string", "boolean"].includes(typeof value) || ArrayBuffer.isView(value);
}

function toStored(value: SqlInput): SqlValue {
  if (typeof value === "boolean") return BigInt(value);
  if (typeof value === "string") return toWellFormed(value);
  if (types.isDate(value)) return value.toISOString();
  if (!ArrayBuffer.isView(value)) return value;
  return new Uint8Array(value.buffer, value.byteOffset, value.byteLength).slice();
}
