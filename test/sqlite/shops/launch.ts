/** node main.ts RELEASE FILE [ENDPOINT]: each shop migrates to its release, and takes some orders. */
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

export function openPlain() {
  // The types of Node 20 lack this module.
  const { DatabaseSync } = process.getBuiltinModule("node:sqlite" as string) as {
    DatabaseSync: new (file: string) => {
      prepare(sql: string): {
        columns(): unknown[];
        all(...values: unknown[]): object[];
        run(...values: unknown[]): { changes: number; lastInsertRowid: number };
      };
      exec(sql: string): void;
      close(): void;
    };
  };
  return new DatabaseSync(file);
}
