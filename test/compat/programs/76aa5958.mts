/** Written against this release. Add to it, but change nothing that is here. */
import { connect, queue, table, type TableQuery, typed } from "quorate";

type Task = { id: number; slug: string; board: string; due?: Date };
const tasks = table({
  name: "tasks",
  record: typed<Task>(),
  key: "id",
  indexes: { byDue: ["board", "due"], bySlug: { unique: ["slug"] } },
  migrations: { boards: (task) => ({ ...task, board: "shop" }) },
});
const reminders = queue({ name: "reminders", job: typed<{ task: number }>() });

const q = connect("127.0.0.1:7401");
const acme = q.table(tasks).at("acme");
export const inserted: Promise<void> = acme.insert({ id: 1, slug: "paint", board: "shop" });
export const updated: Promise<void> = acme.update(1, { due: undefined });
export const due: TableQuery<Task> = acme.query("byDue", { board: "shop", due: { lt: new Date() } });
export const counted: Promise<number> = acme.all({ gte: 1 }).count();
export async function watch(): Promise<readonly Task[]> {
  for await (const { records } of acme.query("bySlug").watch({ limit: 20, descending: true })) return records;
  return [];
}
export const changed: Promise<void> = q.transact(async (tx) => {
  tx.table(tasks).at("acme").insert({ id: 2, slug: "order", board: "shop" });
  tx.queue(reminders).add({ task: 2 });
});
export const added: Promise<unknown> = q.queue(reminders).add({ task: 2 }, { key: "task 2" });
export const cancelled: Promise<boolean> = q.queue(reminders).cancel("task 2");
export const dropped: Promise<unknown> = q.table(tasks).dropIndex(["board", "due"]);
export const deleted: Promise<void> = q.table(tasks).deleteTenant("acme");
