/**
 * Keeps a run from changing a real database through `node:sqlite`, whose writes bypass `node:fs`.
 *
 * A database is real if it is a file with data that no run has created. SQLite itself decides what a write is: a
 * connection to such a file has `query_only` from its first use in a run to the end of that run.
 */
import { existsSync, realpathSync, statSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { outsideOfRun, refuse, type RunScope } from "./context.ts";
import { type Method, type Patch, type PatchedCall, shadow } from "./patches.ts";
import { realProcess } from "./real-process.ts";

const SQLITE_READONLY = 8;
const ADVICE = 'Open ":memory:", or a file that begin creates or copies';

interface Database {
  location?(): string | null;
  exec(sql: string): void;
  prepare(sql: string): { get(): Record<string, unknown> };
}

type Driver = Record<"DatabaseSync" | "StatementSync", { readonly prototype: Record<string, Method> }>;

const createdByRuns = new Set<string>();
/** A statement does not tell its connection. */
const connections = new WeakMap<object, Database>();
/** The real file that a connection has attached. */
const attached = new WeakMap<Database, string>();
let driver: Driver | undefined;

/** Call this once, before the test prepares its statements. */
export function trackStatements(): void {
  const { emitWarning } = realProcess;
  // Node would warn of an experimental module that the user may never import.
  realProcess.emitWarning = () => undefined;
  try {
    driver = realProcess.getBuiltinModule?.("node:sqlite") as Driver | undefined;
  } finally {
    realProcess.emitWarning = emitWarning;
  }
  if (driver === undefined) return;
  const { prototype } = driver.DatabaseSync;
  const original = prototype["prepare"]!;
  shadow(prototype, "prepare", function prepare(this: Database, ...values: unknown[]) {
    const statement = original.apply(this, values) as object;
    connections.set(statement, this);
    return statement;
  });
}

/** Called before a run writes to `path` through `node:fs`. */
export function noteWrite(path: string): void {
  if (!existsSync(path) && existsSync(dirname(path)))
    createdByRuns.add(join(realpathSync(dirname(path)), basename(path)));
}

export function listDatabaseGuards(): Patch[] {
  return [
    {
      target: driver?.DatabaseSync.prototype,
      names: ["exec", "applyChangeset", "createTagStore"],
      handle: (call) => guard(call, call.self as Database, String(call.values[0])),
    },
    {
      target: driver?.StatementSync.prototype,
      names: ["run", "get", "all", "iterate"],
      handle: (call) =>
        guard(call, connections.get(call.self as object), (call.self as { sourceSQL: string }).sourceSQL),
    },
  ];
}

function guard({ context: { run }, values, proceed }: PatchedCall, db: Database | undefined, sql: string): unknown {
  const file = db && outsideOfRun(() => findRealFile(run, db, sql, values));
  if (file === undefined) return proceed();
  outsideOfRun(() => forbidWrites(run, db!));
  try {
    return proceed();
  } catch (error) {
    if ((error as { errcode?: number }).errcode !== SQLITE_READONLY) throw error;
    return refuse(`writes to the real database "${file}"`, ADVICE);
  }
}

function findRealFile(run: RunScope, db: Database, sql: string, values: readonly unknown[]): string | undefined {
  for (const [, , literal] of sql.matchAll(/(?:^|;)\s*attach\s+(?:database\s+)?(?:(['"])(.*?)\1)?/gimu)) {
    const name = literal ?? String(values[0]);
    if (!existsSync(name)) noteWrite(name);
    else if (isReal(run, realpathSync(name))) attached.set(db, name);
  }
  const path = db.location ? db.location() : (db.prepare("PRAGMA database_list").get()["file"] as string);
  return path && isReal(run, path) ? path : attached.get(db);
}

function isReal({ files }: RunScope, path: string): boolean {
  if (files.has(path) || createdByRuns.has(path)) return false;
  if ((statSync(path, { throwIfNoEntry: false })?.size ?? 0) > 0) return true;
  createdByRuns.add(path);
  return false;
}

function forbidWrites({ cleanups }: RunScope, db: Database): void {
  if (Number(Object.values(db.prepare("PRAGMA query_only").get())[0]) === 1) return;
  db.exec("PRAGMA query_only = ON");
  cleanups.add(() => {
    try {
      db.exec("PRAGMA query_only = OFF");
    } catch (error) {
      // The run has closed the connection.
      if ((error as { code?: string }).code !== "ERR_INVALID_STATE") throw error;
    }
  });
}
