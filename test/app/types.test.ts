/** The compiler checks this file (tsconfig.tools.json). */
import assert from "node:assert/strict";
import { test } from "node:test";
import { MISSING, type Quorate, range, room, table, typed } from "quorate";
import * as v from "valibot";

const items = table({
  name: "items",
  record: typed<{ id: number; color: string; size: number }>(),
  key: "id",
  indexes: { byColor: ["color"] },
});
const carts = room({
  name: "carts",
  state: (): { status: "open" | "paid"; skus: string[] } => ({ status: "open", skus: [] }),
  input: { add: v.object({ sku: v.string() }) },
  methods: { add: (c, { sku }) => c.state.skus.push(sku), pay: (c) => void (c.state.status = "paid") },
  queries: { count: (c) => c.state.skus.length },
});

export async function use(q: Quorate): Promise<number> {
  const cart = q.room(carts).at("a");
  // @ts-expect-error the schema needs a string
  await cart.add({ sku: 1 });
  // @ts-expect-error size has no index
  await q.table(items).at("t").find("size", 1);
  // @ts-expect-error the key is a number
  await q.table(items).at("t").get("1");
  await q.transact((tx) => {
    // @ts-expect-error a call at the commit has no result
    const length: number = tx.room(carts).at("a").add({ sku: "x" });
    return length;
  });
  return (await cart.add({ sku: "x" })) + (await cart.count());
}

type Task = { id: number; slug: string; status: "open" | "done"; due?: Date; owner: string | null; tags: string[] };
const definition = { name: "tasks", record: typed<Task>(), key: "id" } as const;
const tasks = table({
  ...definition,
  indexes: { byDue: ["status", "due", "owner"], byOwner: ["owner"], bySlug: { unique: ["slug"] } },
  migrations: { tagged: (old) => ({ ...old, tags: [] }) },
});
const checked = table({
  name: "checked",
  record: v.object({ id: v.string(), size: v.optional(v.number()) }),
  key: "id",
  indexes: { bySize: ["size"] },
});

export function defineWrongly(): void {
  // @ts-expect-error there is no such field
  table({ ...definition, indexes: { byDue: ["status", "dew"] } });
  // @ts-expect-error a list cannot be indexed
  table({ ...definition, indexes: { byTags: { unique: ["tags"] } } });
  // @ts-expect-error an index has at most four fields
  table({ ...definition, indexes: { byAll: ["status", "due", "owner", "slug", "id"] } });
  // @ts-expect-error an index needs a name
  table({ ...definition, indexes: ["slug"] });
  // @ts-expect-error an index needs a name
  table({ ...definition, indexes: [["status", "slug"]] });
  // @ts-expect-error a key cannot be missing
  table({ ...definition, key: "owner" });
}

export async function useTable(q: Quorate, now: Date, status: Task["status"], until?: Date): Promise<Task[]> {
  const own = q.table(tasks).at("t");
  own.query("byDue");
  own.query("byDue", {});
  own.query("byDue", { status });
  own.query("byDue", { status, due: range({ gte: now, lt: now }) });
  own.query("byDue", { status, due: MISSING, owner: range({ gt: "a" }) });
  own.query("byDue", { status, due: now, owner: MISSING });
  own.query("bySlug", { slug: "a" }).watch({ limit: 1 });
  q.table(checked).at("t").query("bySize", { size: MISSING });
  await own.find("slug", "a");
  await own.update(1, { status: "done", due: MISSING, owner: null });
  // @ts-expect-error there is no such index
  own.query("byStatus");
  // @ts-expect-error a query takes the name of an index, not its field
  q.table(items).at("t").query("color");
  // @ts-expect-error there is no such status
  own.query("byDue", { status: "closed" });
  // @ts-expect-error the first field is left out
  own.query("byDue", { due: now });
  // @ts-expect-error the second field is left out
  own.query("byDue", { status, owner: "a" });
  // @ts-expect-error the index lacks this field
  own.query("byDue", { status, slug: "a" });
  // @ts-expect-error the index lacks this field
  own.query("bySlug", { slug: "a", status });
  // @ts-expect-error no field can follow bounds
  own.query("byDue", { status, due: range({ lt: now }), owner: "a" });
  // @ts-expect-error the bound must be a date
  own.query("byDue", { status, due: range({ lt: 5 }) });
  // @ts-expect-error there is no such bound
  own.query("byDue", { status, due: range({ before: now }) });
  // @ts-expect-error each record has a slug
  own.query("bySlug", { slug: MISSING });
  // @ts-expect-error bounds need range
  own.query("byDue", { status, due: { lt: now } });
  // @ts-expect-error absence needs MISSING
  own.query("byDue", { status, due: now, owner: null });
  // @ts-expect-error undefined is no value
  own.query("byDue", { status, due: until });
  // @ts-expect-error the key is a number
  own.all(range({ gte: "1" }));
  // @ts-expect-error there is no such field
  await own.update(1, { state: "done" });
  // @ts-expect-error there is no such status
  await own.update(1, { status: "closed" });
  // @ts-expect-error a required field cannot be removed
  await own.update(1, { slug: MISSING });
  // @ts-expect-error fields are missing
  await own.insert({ id: 1 });
  await q.transact((tx) => {
    // @ts-expect-error a transaction cannot watch
    tx.table(tasks).at("t").all().watch();
  });
  return (await own.query("byOwner", { owner: "a" }).page()).records;
}

test("what the compiler refuses in a room is refused when it runs, too", () => {
  // @ts-expect-error a method cannot be async
  assert.throws(() => room({ name: "r", state: 0, methods: { wait: async () => 1 } }), /is async/u);
  // @ts-expect-error the name is reserved
  assert.throws(() => room({ name: "r", state: 0, methods: { watch: () => 1 } }), /is reserved/u);
});
