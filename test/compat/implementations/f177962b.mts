/** Mocks and wrappers that were written against this release. Add to them, but change nothing that is here. */
import type { ClusterMembers } from "quorate";
import type { DrizzleBatch, DrizzleQuery, SqliteDatabase, SqlTransaction } from "quorate/sqlite";

declare const db: SqliteDatabase;
declare const members: ClusterMembers;

export const tx: SqlTransaction = {
  run: async () => ({ rows: [], arrays: [], changes: 0, lastInsertRowid: 0 }),
  read: async () => ({ rows: [], arrays: [] }),
  exec: async () => undefined,
};
export const autocommit: SqlTransaction = db;
export const wrapper: SqliteDatabase = {
  ...db,
  migrate: async (migrations) => migrations.map(({ name }) => name),
  backup: (path, options) => db.backup(path, options),
};
export const query: DrizzleQuery = async () => ({ rows: [] });
export const batch: DrizzleBatch = async (queries) => queries.map(() => ({ rows: [] }));
export const logged: ClusterMembers = { ...members, add: (id, options) => members.add(id, options) };
