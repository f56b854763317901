/** Written against this release. Add to it, but change nothing that is here. */
import { connect, queue, table, type TableQuery, typed } from "quorate";
import type { AcquireOptions, HeldLock, LockClient } from "quorate/lock";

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

// Options of locks may have fields of their own, or the type `any`.
const nightly = { timeoutMs: 5_000, mode: "nightly" };
export const acquired: Promise<HeldLock> = q.lock.acquire("a", nightly);
export const tried: Promise<HeldLock | null> = q.lock.tryAcquire("a", { ...nightly, shared: true });
export const withSettings: Promise<number> = q.lock.withLock("a", () => 1, nightly);
export interface AccessOptions extends AcquireOptions {
  mode: "read" | "write";
}
export interface FileOptions extends AcquireOptions {
  mode?: number;
}
export const withFile = (options: FileOptions): Promise<number> => q.lock.withLock("a", () => 1, options);
export const withGeneric = <O extends AcquireOptions>(options: O): Promise<number> =>
  q.lock.withLock("a", () => 1, options);
const untyped = q.lock.withLock("a", () => 1, JSON.parse("{}"));
export const withUntyped: Promise<number> = untyped;
export const withTypeArgument: Promise<number> = q.lock.withLock<number>("a", () => 1, JSON.parse("{}"));

// Wrappers and mocks of a lock client.
declare const held: HeldLock;
type Locks = Pick<LockClient, "acquire" | "withLock">;
export const wrapper: Locks = {
  acquire: (names, options) => q.lock.acquire(names, { ...options, delayMs: 0 }),
  withLock: (names, work, options) => q.lock.withLock(names, work, options),
};
export const forwarder: Locks = {
  acquire: (...args) => q.lock.acquire(...args),
  withLock: (...args) => q.lock.withLock(...args),
};
export const mock: Locks = { acquire: async () => held, withLock: async (_names, work) => work(held) };
export class MockLocks implements Locks {
  async acquire(_names: string | readonly string[], _options?: AccessOptions): Promise<HeldLock> {
    return held;
  }
  async withLock<T>(_names: string | readonly string[], work: (held: HeldLock) => T | Promise<T>): Promise<T> {
    return work(held);
  }
}
export const bound: Promise<number> = q.lock.withLock.bind(q.lock)("a", () => 1);
export const lastArgument: Parameters<LockClient["withLock"]>[2] = nightly;
