/** The engine of this process, and the version of SQLite that has last written a file. */
import { readSync } from "node:fs";
import { pathToFileURL } from "node:url";
import { reasonOf } from "@quorate/base";
import { type Connection, openConnection, valueOf } from "../driver.ts";

const WRITER_VERSION_OFFSET = 96;

let ownSqlite: string | undefined;

/** Node converts the values, and its releases do that differently. The version of SQLite must come first, for `versionOf`. */
export function ownEngine(): string {
  return `${ownSqliteBuild()} in Node ${process.versions.node}`;
}

/** The engines of 0.7.0 and 0.8.0 name no release of Node. */
export function mayBeOwnEngine(engine: string): boolean {
  return engine === ownSqliteBuild();
}

/** `process.versions` may name another version, if Node uses the system's library. ICU changes `lower` and LIKE. */
function ownSqliteBuild(): string {
  if (ownSqlite !== undefined) return ownSqlite;
  const db = openConnection(":memory:");
  const build = valueOf(db, "SELECT sqlite_compileoption_used('ENABLE_ICU')") === 1 ? "+ICU" : "";
  ownSqlite = `SQLite ${String(valueOf(db, "SELECT sqlite_version()"))}${build}`;
  db.close();
  return ownSqlite;
}

/** As SQLite writes it: 3_053_001 for 3.53.1. */
export function versionOf(engine: string): number {
  const [major = 0, minor = 0, patch = 0] = (engine.match(/\d+/gu) ?? []).map(Number);
  return major * 1_000_000 + minor * 1000 + patch;
}

export function isFromOtherVersion(descriptor: number): boolean {
  const field = Buffer.alloc(4);
  readSync(descriptor, field, 0, field.length, WRITER_VERSION_OFFSET);
  return field.readUInt32BE() !== versionOf(ownEngine());
}

/** A newer engine may have written SQL into the schema of a snapshot that this one cannot parse. */
export function requireReadableSchema(path: string): void {
  const db = openConnection(`${pathToFileURL(path).href}?immutable=1`);
  try {
    db.exec("SELECT 1 FROM sqlite_schema");
  } catch (cause) {
    throw new Error(
      `${ownEngine()} cannot read the snapshot (${reasonOf(cause)}). Use the Node of the other replicas`,
      { cause },
    );
  } finally {
    db.close();
  }
}

/** In WAL mode, SQLite records its version only when the first page changes. */
export function recordVersion(db: Connection): void {
  db.exec(`PRAGMA user_version = ${Number(valueOf(db, "PRAGMA user_version"))}`);
}
