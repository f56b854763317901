/** Written against this release. Add to it, but change nothing that is here. */
import { connect, createNode, type EmbeddedNode, fromReducer, onLeader, PersistentMap, ringRegisters } from "quorate";
import { type ProcessOptions, simulate } from "quorate/sim";
import { drizzleMigrator, replicateSqlite, type SqliteDatabase, type SqlMigration } from "quorate/sqlite";

const visits = fromReducer({
  name: "visits",
  version: 1,
  initial: PersistentMap.empty<string, number>(),
  apply: (counts, page: string) => [counts.with(page, (counts.get(page) ?? 0) + 1), null],
});
const node: EmbeddedNode = await createNode({ cluster: "site", id: 1, data: "data", peers: { 1: "127.0.0.1:7401" } });
export const count: number | undefined = (await node.local(visits)).state.get("/home");
export const stop: () => void = onLeader(node, (signal) => signal.throwIfAborted());
await node.members.add(2);

const q = connect();
await ringRegisters({ name: "status", stores: { east: q } }).changeStores({ add: ["east"], n: 1 });

const db: SqliteDatabase = await replicateSqlite(q, "shop", "shop.db");
const migrations: SqlMigration[] = [
  { name: "seats", up: "CREATE TABLE seats (seat)" },
  { name: "first", up: (tx) => tx.run("INSERT INTO seats VALUES (?)", ["A1"]) },
];
export const applied: string[] = await db.migrate(migrations, { timeoutMs: 0 });
export const changes: number = await db.transaction(async (tx) => (await tx.run("DELETE FROM seats")).changes, {
  retry: false,
  idempotencyKey: "reset",
});
await drizzleMigrator(db)([]);
await db.backup("monday.db");

const shop: ProcessOptions = { entry: new URL("./shop.mjs", import.meta.url), env: { PORT: "80" } };
await simulate({ nodes: 0, processes: { shop } });
