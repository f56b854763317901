/**
 * Lets `node:sqlite` open the files of an overlay. SQLite bypasses `node:fs`, so such a file moves into the run's temporary
 * folder, and its inode reads from there. A death closes the connections, which keeps exactly the committed transactions.
 */
import { constants, type PathLike } from "node:fs";
import { basename, join, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import type { PrivateFile } from "@quorate/server/portable";
import { attempt } from "../files/errors.ts";
import { File } from "../files/inodes.ts";
import { findFiles } from "./files/process-files.ts";
import { ownFs, realFs } from "../files/real-files.ts";
import { atEndOfLife, findContext, findLeftover, outsideOfRun, refuse } from "./context.ts";
import { halt } from "./death.ts";
import { validPathOf } from "./files/encoding.ts";

type Connect = new (...values: unknown[]) => { close(): void };

const COMMENT = String.raw`--.*(?:\n|$)|/\*[^]*?\*/`;
const FILE_COMMAND = String.raw`(?:^|;)(?:\s|${COMMENT})*(?:attach(?:\s+database)?|vacuum(?:\s+\S+)?\s+into)\b\s*`;
const FILE_NAME = String.raw`('(?:[^']|'')*'|\?)(?=\s*(?:as\b|;|$))`;
/** Matches comments and quoted text too, so that a keyword within them is skipped. */
const FILE_IN_SQL = new RegExp(`(${FILE_COMMAND})(?:${FILE_NAME})?|${COMMENT}|'[^']*'|"[^"]*"`, "giu");
const FILE_AS_PARAMETER = new RegExp(String.raw`^;*${FILE_COMMAND}\?`, "iu");
const FILE_URI = /^file:(?:\/\/[^/]*)?([^?#]*)(.*)$/su;

export function withPrivateFiles(DatabaseSync: Connect): Connect {
  return new Proxy(DatabaseSync, {
    construct(target, values: unknown[], subclass) {
      if (findLeftover() !== undefined) halt();
      const files = findFiles();
      const name = files && nameOf(values[0]);
      if (name === undefined) return Reflect.construct(target, values, subclass) as object;
      const isReadOnly = (values[1] as { readonly readOnly?: unknown } | undefined)?.readOnly === true;
      const placed = placeDatabase(name, !isReadOnly);
      const db = Reflect.construct(target, values.with(0, placed), subclass) as InstanceType<Connect>;
      const context = findContext()!;
      // `quorate/sqlite` closes its own connections. A connection to memory stays open, as the test may still use it.
      // The process may die within a callback of SQLite.
      if (isFile(name) && !context.run.files.has(pathOf(name)))
        atEndOfLife(context, () => queueMicrotask(() => unlessClosed(() => db.close())));
      return db;
    },
  });
}

/** For `quorate/sqlite`. If the host has changed the named file, its first life begins with a copy of that. */
export function placeFile(name: string, suffixes: readonly string[]): PrivateFile {
  const { run, process } = findContext() ?? refuse(`opens ${name} after its end`, "Await that work within the run");
  const path = resolve(name);
  const isChanged = attempt(() => findFiles()?.volume.tree.locate(path, true).isChanged) === true;
  const original = isChanged ? placeDatabase(path, false) : path;
  return outsideOfRun(() => run.files.place(path, original, suffixes, process?.identity));
}

export function unlessClosed(use: () => void): void {
  try {
    use();
  } catch (error) {
    if ((error as { code?: string }).code !== "ERR_INVALID_STATE") throw error;
  }
}

/** Replaces the files that `ATTACH` and `VACUUM INTO` name. */
export function placeFilesOfSql(sql: unknown): unknown {
  if (typeof sql !== "string" || !/attach|vacuum/iu.test(sql) || findFiles() === undefined) return sql;
  return sql.replace(FILE_IN_SQL, (whole, command?: string, literal?: string) => {
    if (command === undefined || literal === "?") return whole;
    if (literal === undefined)
      refuse(
        "computes the name of a database file in SQL",
        "Name it by a literal in single quotes, or by the parameter ?",
      );
    return `${command}'${placeDatabase(literal.slice(1, -1).replaceAll("''", "'"), true).replaceAll("'", "''")}'`;
  });
}

/** Replaces a file name that `ATTACH` or `VACUUM INTO` gets as a parameter. */
export function placeFileParameter(sql: string, values: readonly unknown[]): readonly unknown[] {
  if (findFiles() === undefined || !FILE_AS_PARAMETER.test(sql)) return values;
  return values.map((value) => {
    const name = nameOf(value);
    return name === undefined ? value : placeDatabase(name, true);
  });
}

/** Returns the name under which SQLite finds what the calling process knows as `name`. */
function placeDatabase(name: string, mayCreate: boolean): string {
  if (!isFile(name)) return name;
  const uri = FILE_URI.exec(name);
  if (uri !== null) {
    const [, path = "", query = ""] = uri;
    return (
      pathToFileURL(placeDatabase(decodeURIComponent(path), mayCreate && !/mode=r[ow]\b/u.test(query))).href + query
    );
  }
  // SQLite then throws its own error, because nothing lies below a file.
  return attempt(() => exportFile(name, mayCreate)) ?? join(process.execPath, basename(name));
}

function exportFile(name: string, mayCreate: boolean): string | undefined {
  const files = findFiles()!;
  const { run } = findContext()!;
  const { system, path } = files.route(name, true);
  if (system !== files.overlay) return path;
  if (mayCreate) system.open(path, constants.O_CREAT, 0o644).close();
  const file = files.volume.tree.find(path, true);
  if (!(file instanceof File)) return undefined;
  if (file.isExported) return file.backing!;
  const exported = join(
    outsideOfRun(() => run.files.createFolder()),
    basename(path),
  );
  // A database that `begin` has opened has its log beside its backing.
  const [source, from] =
    file.backing !== null && run.files.has(file.backing) ? [realFs, file.backing] : [ownFs, file.path];
  for (const suffix of ["", "-wal", "-journal"].filter((each) => source.existsSync(from + each)))
    realFs.writeFileSync(exported + suffix, source.readFileSync(from + suffix));
  files.volume.journal.sync(file);
  file.backing = exported;
  file.isExported = true;
  file.markChanged();
  return exported;
}

/** Returns undefined for an argument that Node refuses. */
function nameOf(given: unknown): string | undefined {
  if (ArrayBuffer.isView(given)) return validPathOf(given as PathLike);
  const href = (given as Partial<URL> | null | undefined)?.href;
  if (href?.startsWith("file:")) return href;
  return typeof given === "string" && !given.includes("\0") ? given : undefined;
}

function pathOf(name: string): string {
  const uri = FILE_URI.exec(name);
  return uri === null ? name : decodeURIComponent(uri[1]!);
}

function isFile(name: string): boolean {
  return !/^(?::memory:)?$|^file:(?:(?::memory:)?(?:\?|$)|.*[?&](?:mode=memory|vfs=memdb))/u.test(name);
}
