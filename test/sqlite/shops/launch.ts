/** node main.ts RELEASE FILE [ENDPOINT]: each shop migrates to its release, and takes some orders. */
import { DatabaseSync } from "node:sqlite";
import { connect } from "quorate";
import { replicateSqlite, type SqliteDatabase } from "quorate/sqlite";

export const release: number = Number(process.argv[2]);
export const file: string = process.argv[3]!;
const endpoint = process.argv[4];
const q = endpoint === undefined ? null : connect({ endpoints: [endpoint], defaultTimeoutMs: 60_000 });
/** Null if the shop runs on a plain file. */
export const db: SqliteDatabase | null = q === null ? null : await replicateSqlite(q, "shop", file);

export async function close(): Promise<void> {
  await db?.close();
  await q?.close();
}

export function openPlain(): DatabaseSync {
  return new DatabaseSync(file);
}
