/** The part of `node:sqlite` that this module uses. */
import { DatabaseSync } from "node:sqlite";
import { brandClass } from "@quorate/base";
import type { SqlValue } from "./types.ts";

/** Use `all` in place of `run`, which throws after its work if the last rowid of the connection is above 2^53. */
export interface Statement {
  readonly sourceSQL: string;
  all<Row = Record<string, SqlValue>>(...values: unknown[]): Row[];
  get<Row = Record<string, SqlValue>>(...values: unknown[]): Row | undefined;
  iterate<Row>(...values: unknown[]): Iterable<Row>;
  columns(): { readonly name: string }[];
  setReadBigInts(isOn: boolean): void;
  setReturnArrays(isOn: boolean): void;
}

export type Authorizer = (action: number, first: string | null, second: string | null, schema: string | null) => number;

export interface Session {
  changeset(): Uint8Array;
  close(): void;
}

export interface Connection {
  readonly isOpen: boolean;
  readonly isTransaction: boolean;
  prepare(sql: string): Statement;
  exec(sql: string): void;
  function(name: string, options: object, run: (...values: SqlValue[]) => SqlValue): void;
  createSession(options: { readonly table: string }): Session;
  setAuthorizer(authorizer: Authorizer): void;
  close(): void;
}

/** These numbers are part of SQLite's stable interface. */
export const ACTION = {
  delete: 9,
  insert: 18,
  pragma: 19,
  read: 20,
  select: 21,
  transaction: 22,
  update: 23,
  attach: 24,
  alterTable: 26,
  analyze: 28,
  createVirtualTable: 29,
  function: 31,
  savepoint: 32,
  recursive: 33,
} as const;
export const VERDICT = { allow: 0, deny: 1, ignore: 2 } as const;
export const RESULT = {
  error: 1,
  busy: 5,
  locked: 6,
  readOnly: 8,
  corrupt: 11,
  full: 13,
  tooBig: 18,
  constraint: 19,
  mismatch: 20,
  auth: 23,
  range: 25,
  notADatabase: 26,
  corruptVirtualTable: 267,
  busySnapshot: 517,
  foreignKey: 787,
} as const;

/** An error of a statement that this module finds, and not SQLite. */
export class Refusal extends Error {
  readonly errcode: number;

  constructor(message: string, errcode: number = RESULT.error) {
    super(message);
    this.errcode = errcode;
  }

  static {
    brandClass(this, "sqlite.Refusal");
  }
}

/** Refuses a statement that 0.5.0 ran, with the clock, the random numbers and the build of each replica. */
export class NewRefusal extends Refusal {}

export function openConnection(location: string): Connection {
  return new DatabaseSync(location, { defensive: true }) as unknown as Connection;
}

/** Returns SQLite's extended result code, or 0 for another kind of error. */
export function extendedCodeOf(error: unknown): number {
  return (error as { errcode?: number } | null)?.errcode ?? 0;
}

export function primaryCodeOf(error: unknown): number {
  return extendedCodeOf(error) & 255;
}

/** Whether the statement or its values are at fault, so that every replica gets this error. */
export function isFaultOfStatement(error: unknown): boolean {
  if (error instanceof Refusal) return true;
  const { error: general, locked, tooBig, constraint, mismatch, auth, range } = RESULT;
  const codes: readonly number[] = [general, locked, tooBig, constraint, mismatch, auth, range];
  // FTS5 reports corruption if a statement deletes what its index does not have.
  if (codes.includes(primaryCodeOf(error)) || extendedCodeOf(error) === RESULT.corruptVirtualTable) return true;
  const { code = "" } = error as { code?: string };
  return error instanceof TypeError || ["ERR_OUT_OF_RANGE", "ERR_INVALID_STATE", "ERR_STRING_TOO_LONG"].includes(code);
}

/** Makes the statement return its rows as arrays, and all integers as bigints. */
export function exact(statement: Statement): Statement {
  statement.setReadBigInts(true);
  statement.setReturnArrays(true);
  return statement;
}

/** Returns the first value of the first row. */
export function valueOf(db: Connection, sql: string, ...values: unknown[]): SqlValue | undefined {
  return Object.values(db.prepare(sql).get(...values) ?? {})[0];
}

export function quoteName(name: string): string {
  return `"${name.replaceAll('"', '""')}"`;
}
