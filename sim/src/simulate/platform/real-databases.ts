/**
 * Keeps a run from changing a real database through `node:sqlite`, whose writes bypass `node:fs`.
 *
 * A database is real if it is a file outside of the overlays and the shared folders. SQLite itself decides what a write is: a
 * connection to such a file has `query_only` from its first use in a run to the end of that run.
 */
import { existsSync, realpathSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { mayWrite } from "./files/real-writes.ts";
import { findLeftover, outsideOfRun, refuse, type RunScope } from "./context.ts";
import { halt } from "./death.ts";
import { IMPORT_FIRST } from "./files/forwarders.ts";
import { placeFileParameter, placeFilesOfSql, unlessClosed, withPrivateFiles } from "./private-databases.ts";
import { applyPatches, type Method, type Patch, type PatchedCall, shadow } from "./patches.ts";
import { realProcess } from "./real-process.ts";

const SQLITE_READONLY = 8;
const ADVICE = 'Open ":memory:", or list its folder in sharedFolders';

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
  const Connection = withPrivateFiles(driver.DatabaseSync as never);
  // Two names of one class. Node does not update a named import of this module, so the test's own keep the original.
  for (const name of ["Database", "DatabaseSync"]) if (name in driver) Reflect.set(driver, name, Connection);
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
  if (process?.isAlive() === false) halt();
  const { sharedFolders } = process?.files ?? run.volumes;
  const isReal = (path: string): boolean => !mayWrite(run, sharedFolders, path);
  const file = db && outsideOfRun(() => findRealFile(isReal, db, sql, values));
  if (file === undefined) return proceed();
  // The caller expects what `begin` or it itself has written there.
  if (process?.files.volume.tree.mayBeChanged(file) === true)
    refuse(`uses the real database "${file}", although its host has changed that file privately`, ADVICE);
  outsideOfRun(() => forbidWrites(run, db!));
  try {
    return proceed();
  } catch (error) {
    if ((error as { errcode?: number }).errcode !== SQLITE_READONLY) throw error;
    return refuse(
      `writes to the real database "${file}"`,
      process?.files.role === "entry" ? `Open it within the process. If you do: ${IMPORT_FIRST}` : ADVICE,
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
    if (existsSync(name) && isReal(realpathSync(name))) attached.set(db, name);
  }
  const path = db.location ? db.location() : (db.prepare("PRAGMA database_list").get()["file"] as string);
  return path && isReal(path) ? path : attached.get(db);
}

function forbidWrites({ cleanups }: RunScope, db: Database): void {
  if (Number(Object.values(db.prepare("PRAGMA query_only").get())[0]) === 1) return;
  db.exec("PRAGMA query_only = ON");
  cleanups.add(() => unlessClosed(() => db.exec("PRAGMA query_only = OFF")));
}
