/** Written against this release. Add to it, but change nothing that is here. */
import { connect, type DynamicConnectOptions, type LogAppendOptions, type StoreComparison } from "quorate";
import { type StoreCheck, storeSuite } from "quorate/machine/suite";
import { type ProcessTools, simulate } from "quorate/sim";
import { type ReplicatedSqlite, replicateSqlite, sqlCommand, type SqlRow, sqliteStore } from "quorate/sqlite";

const access: DynamicConnectOptions = { endpoints: ["127.0.0.1:7401"], token: async () => "", defaultTimeoutMs: 500 };
const q = connect(access);

const once: LogAppendOptions = { idempotencyKey: "order 7", expectedEnd: 0 };
export const index: number = await q.log<number>("payments").append(500, once);

await q.seed("shop", sqliteStore("existing.db"));
const db: ReplicatedSqlite = await replicateSqlite(q, "shop", "shop.db");
const SELL = "INSERT INTO seats VALUES (?)";
await db.run(SELL, ["A1"], { idempotencyKey: "order 1" });
await q.transact(async (tx) => tx.in(q.log("shop")).appendAtCommit(sqlCommand([[SELL, ["A2"]]])));
export const rows: readonly SqlRow[] = (await db.read("SELECT * FROM seats WHERE seat = :seat", { seat: "A1" })).rows;
export const comparison: StoreComparison = await db.replica.compare();

export const checks: readonly StoreCheck[] = storeSuite((folder) => sqliteStore(`${folder}/shop.db`), {
  command: (random) => sqlCommand([[SELL, [random()]]]),
});

async function echo({ net, disk }: ProcessTools<string, string>): Promise<void> {
  net.listen(async (message, from) => {
    await disk.append(message);
    net.send(from, message);
  });
}
export const { failure } = await simulate({ nodes: 0, processes: { echo }, faults: ["duplicate"] });
