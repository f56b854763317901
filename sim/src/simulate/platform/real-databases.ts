/**
 * Keeps a run from changing a real database through `node:sqlite`, whose writes bypass `node:fs`.
 *
 * A database is real if it is a file with data that no run has created. For an isolated life, each file outside of
 * its overlay and its shared folders is real. SQLite itself decides what a write is: a
 * connection to such a file has `query_only` from its first use in a run to the end of that run.
 */
import { existsSync, realpathSync, statSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { isWithin } from "../files/file-system.ts";
import { findFiles } from "./files/process-files.ts";
import { createdByRuns, noteCreation } from "./files/real-writes.ts";
import { findLeftover, outsideOfRun, refuse, type RunScope } from "./context.ts";
import { halt } from "./death.ts";
import { IMPORT_FIRST } from "./files/forwarders.ts";
import { placeFileParameter, placeFilesOfSql, unlessClosed, withPrivateFiles } from "./private-databases.ts";
import { applyPatches, type Method, type Patch, type PatchedCall, shadow } from "./patches.ts";
import { realProcess } from "./real-process.ts";

const SQLITE_READONLY = 8;
const ADVICE = 'Open ":memory:", or a file that begin creates or copies';

interface Database {
  location?(): string | null;
  exec(sql: string): void;
  prepare(sql: string): { get(): Record<string, unknown> };
}

type Driver = Record<"DatabaseSync" | "StatementSync", { readonly prototype: Record<string, Method> }>;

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
    driver = realProcess.getBuiltinModule("node:sqlite") as unknown as Driver;
  } finally {
    realProcess.emitWarning = emitWarning;
  }
  if (driver === undefined) return;
  const { prototype } = driver.DatabaseSync;
  const original = prototype["prepare"]!;
  shadow(prototype, "prepare", function prepare(this: Database, sql: unknown, ...rest: unknown[]) {
    const statement = original.call(this, placeFilesOfSql(sql), ...rest) as object;
    connections.set(statement, this);
    return statement;
  });
  Reflect.set(driver, "DatabaseSync", withPrivateFiles(driver.DatabaseSync as never));
  // Its thread would write a real file, in real time.
  const backup = { target: driver, names: ["backup"] };
  applyPatches([{ ...backup, handle: () => refuse("calls backup() of node:sqlite", "Use VACUUM INTO") }]);
  applyPatches([{ ...backup, handle: halt }], findLeftover);
  syncBuiltinESMExports();
}

export function listDatabaseGuards(): Patch[] {
  return [
    {
      target: driver?.DatabaseSync.prototype,
      names: ["exec"],
      handle(call) {
        const sql = placeFilesOfSql(call.values[0]);
        return guard({ ...call, proceed: () => call.proceed([sql]) }, call.self as Database, String(sql));
      },
    },
    {
      target: driver?.DatabaseSync.prototype,
      names: ["applyChangeset", "createTagStore"],
      handle: (call) => guard(call, call.self as Database, ""),
    },
    {
      target: driver?.StatementSync.prototype,
      names: ["run", "get", "all", "iterate"],
      handle(call) {
        const { sourceSQL } = call.self as { readonly sourceSQL: string };
        const values = placeFileParameter(sourceSQL, call.values);
        return guard(
          { ...call, values, proceed: () => call.proceed(values) },
          connections.get(call.self as object),
          sourceSQL,
        );
      },
    },
  ];
}

function guard(
  { context: { run, process }, values, proceed }: PatchedCall,
  db: Database | undefined,
  sql: string,
): unknown {
  const access = findFiles()?.settings.access;
  const shared = access?.kind === "isolated" ? access.sharedFolders : null;
  if (shared !== null && !process!.isAlive()) halt();
  const isReal = (path: string): boolean =>
    !run.files.has(path) && (shared === null ? hasUsersData(path) : !shared.some((folder) => isWithin(path, folder)));
  const file = db && outsideOfRun(() => findRealFile(isReal, db, sql, values));
  if (file === undefined) return proceed();
  outsideOfRun(() => forbidWrites(run, db!));
  try {
    return proceed();
  } catch (error) {
    if ((error as { errcode?: number }).errcode !== SQLITE_READONLY) throw error;
    return refuse(
      `writes to the real database "${file}"`,
      shared === null ? ADVICE : `Open it within the process. If you do: ${IMPORT_FIRST}`,
    );
  }
}

function findRealFile(
  isReal: (path: string) => boolean,
  db: Database,
  sql: string,
  values: readonly unknown[],
): string | undefined {
  for (const [, , literal] of sql.matchAll(/(?:^|;)\s*attach\s+(?:database\s+)?(?:(['"])(.*?)\1)?/gimu)) {
    const name = literal ?? String(values[0]);
    if (!existsSync(name)) noteCreation(name);
    else if (isReal(realpathSync(name))) attached.set(db, name);
  }
  const path = db.location ? db.location() : (db.prepare("PRAGMA database_list").get()["file"] as string);
  return path && isReal(path) ? path : attached.get(db);
}

function hasUsersData(path: string): boolean {
  if (createdByRuns.has(path)) return false;
  if ((statSync(path, { throwIfNoEntry: false })?.size ?? 0) > 0) return true;
  createdByRuns.add(path);
  return false;
}

function forbidWrites({ cleanups }: RunScope, db: Database): void {
  if (Number(Object.values(db.prepare("PRAGMA query_only").get())[0]) === 1) return;
  db.exec("PRAGMA query_only = ON");
  cleanups.add(() => unlessClosed(() => db.exec("PRAGMA query_only = OFF")));
}
